import type { Declared, Stated } from "#adapters/machineconfig/port.ts";
import type { Build } from "#adapters/os/port.ts";
import { factoryInstaller, factoryInstallerIn, isAtLeast, isStockInstaller, publicFactory, versionPlaceholder } from "#events";
import { changesOf, hasSecureBoot, isSigned, ownInstallerOf, type SystemTarget, unknownOf } from "./system-changes.ts";

/** What an upgrade or a rebuild would install, and what the machine would lose or gain by it. */
export type SystemPlan = {
  readonly target: SystemTarget;
  /** Descriptions of what the target removes or changes besides the version. Each change needs approval. */
  readonly changes: readonly string[];
  /** Descriptions of the properties that could not be read and are not declared. The target uses the defaults for them. */
  readonly unknown: readonly string[];
  /** The target is for another platform, so it must be installed even if the version and the schematic stay the same. */
  readonly isOtherPlatform?: true;
  /** Why the target must not be installed, even with approval. */
  readonly refusal?: { readonly why: string; readonly hint: string };
};

/**
 * Chooses the system for a machine. Settings that are explicit in lightsout.yaml win, and all others are kept as the machine runs them.
 *
 * @param running `undefined` if the machine was never seen
 */
export function planSystem(running: Build | undefined, declared: Declared, version: string = declared.version): SystemPlan {
  const stated = statedIn(declared);
  const own = stated.installer ?? (stated.schematic === undefined ? keptInstaller(running, version) : undefined);
  const target = own === undefined ? fromFactory(running, declared, version) : fromImage(own, running, stated, version);
  const refusal = refusalOf(running, stated, target, own !== undefined);
  return {
    target,
    changes: running ? changesOf(running, target) : [],
    unknown: unknownOf(running, stated),
    ...(running?.platform !== undefined && running.platform !== (target.platform ?? running.platform) && { isOtherPlatform: true }),
    ...(refusal && { refusal }),
  };
}

/**
 * The settings that are explicitly declared. A third-party port may omit `stated`, in which case they are derived from the installer's
 * name.
 */
export function statedIn({ extensions, installer, installerOf, schematic, stated }: Declared): Stated {
  if (stated) return stated;
  const named = factoryInstallerIn(installer);
  if (!named) return { extensions, installer: installerOf(versionPlaceholder) };
  return {
    schematic,
    extensions,
    registry: named.registry === publicFactory ? undefined : named.registry,
    platform: named.platform === "metal" ? undefined : named.platform,
    secureBoot: named.secureBoot || undefined,
  };
}

/**
 * The registry of the machine's installer; `undefined` for the public Image Factory. Two sources are checked: the machine's configuration
 * may name a mirror or still the default, and its image names the factory that built it.
 */
export const registryOf = (running: Build | undefined): string | undefined =>
  [factoryInstallerIn(running?.installer)?.registry, running?.factory].find((one) => one !== undefined && one !== publicFactory);

function fromFactory(running: Build | undefined, declared: Declared, version: string): SystemTarget {
  const stated = statedIn(declared);
  const configured = factoryInstallerIn(running?.installer);
  const schematic = stated.schematic ?? running?.schematic ?? declared.schematic;
  const installer = {
    schematic,
    registry: stated.registry ?? registryOf(running) ?? publicFactory,
    platform: stated.platform ?? running?.platform ?? configured?.platform ?? "metal",
    secureBoot: stated.secureBoot ?? (running !== undefined && hasSecureBoot(running)),
  };
  const { platform, secureBoot } = installer;
  const extensions = stated.schematic === undefined ? undefined : stated.extensions;
  return { version, schematic, image: factoryInstaller(installer, version), platform, secureBoot, ...(extensions && { extensions }) };
}

function fromImage(template: string, running: Build | undefined, stated: Stated, version: string): SystemTarget {
  const image = template.replaceAll(versionPlaceholder, version);
  const named = factoryInstallerIn(image);
  const platform = named?.platform ?? stated.platform;
  return {
    version,
    image,
    schematic: named?.schematic ?? null,
    secureBoot: named?.secureBoot ?? stated.secureBoot ?? isSigned(image, running),
    ...(platform !== undefined && { platform }),
    ...(stated.extensions && { extensions: stated.extensions }),
  };
}

/** The installer of a machine without a schematic, with a placeholder for the version in its tag. */
export function keptInstaller(running: Build | undefined, version: string): string | undefined {
  if (running?.schematic !== null || running.installer === undefined) return undefined;
  const { extensions = [], installer } = running;
  // The stock installer has no extensions, and is not published from 1.14 on.
  if (isStockInstaller(installer) ? extensions.length > 0 || isAtLeast(version, 1, 14) : !ownInstallerOf(running)) return undefined;
  const [, name, suffix] = /^([^@]+:)v\d+\.\d+\.\d+(?:-(?:alpha|beta|rc)\.\d+)?([\w.-]*)(?:@.*)?$/.exec(installer) ?? [];
  return name === undefined ? undefined : `${name}${versionPlaceholder}${suffix}`;
}

function refusalOf(running: Build | undefined, stated: Stated, target: SystemTarget, hasInstaller: boolean): SystemPlan["refusal"] {
  if (running?.schematic === null && !hasInstaller && stated.schematic === undefined) {
    return {
      why: "its Talos is not from an Image Factory, and no matching installer is configured",
      hint: `Set talos.installer in lightsout.yaml, such as ghcr.io/you/installer:${versionPlaceholder}, or talos.schematic for an Image Factory image`,
    };
  }
  if (!running || !hasSecureBoot(running) || target.secureBoot || stated.secureBoot === false) return undefined;
  return {
    why: `it is installed for Secure Boot, and ${target.image} is not known to be signed`,
    hint: "Declare a signed installer, with talos.secureBoot: true in lightsout.yaml. To stop using Secure Boot, set talos.secureBoot: false",
  };
}
