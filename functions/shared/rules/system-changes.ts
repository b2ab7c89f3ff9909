import type { Stated } from "#adapters/machineconfig/port.ts";
import type { Build } from "#adapters/os/port.ts";
import { factoryInstallerIn, isStockInstaller, plural, publicFactory, repositoryOf } from "#events";

/** What a machine should run. */
export type SystemTarget = {
  readonly version: string;
  /** `null` if the installer's name contains no schematic. */
  readonly schematic: string | null;
  readonly image: string;
  readonly secureBoot: boolean;
  /** Absent if the installer's name contains no platform. */
  readonly platform?: string;
  /** The declared extensions, if they are listed. */
  readonly extensions?: readonly string[];
};

/**
 * Whether the machine uses Secure Boot. A Secure Boot installer in its configuration counts too, because disks may be sealed to the signed
 * image while Secure Boot is off in the firmware.
 */
export const hasSecureBoot = ({ installer = "", secureBoot }: Build): boolean => secureBoot === true || installer.includes("secureboot");

/** The installer that a machine's configuration names, if it is neither a Factory's nor the stock one. */
export const ownInstallerOf = ({ installer }: Build): string | undefined =>
  installer === undefined || factoryInstallerIn(installer) || isStockInstaller(installer) ? undefined : repositoryOf(installer);

/** Whether a site's own installer is for Secure Boot: its name says so, or the machine runs it with Secure Boot. */
export const isSigned = (image: string, running: Build | undefined): boolean =>
  image.includes("secureboot") ||
  (running?.schematic === null && hasSecureBoot(running) && ownInstallerOf(running) === repositoryOf(image));

/** Describes what installing the target would change, besides the version. The same facts always produce the same text. */
export const changesOf = (running: Build, target: SystemTarget): string[] =>
  [secureBootChange, imageChange, extensionsChange, platformChange, registryChange].flatMap((change) => change(running, target) ?? []);

type Change = (running: Build, target: SystemTarget) => string | undefined;

const secureBootChange: Change = (running, { secureBoot }) => {
  if (hasSecureBoot(running)) return secureBoot ? undefined : "it loses Secure Boot, and starts only if that is off in its firmware";
  return secureBoot && running.secureBoot === false ? "it gets the installer for Secure Boot, which it does not use now" : undefined;
};

const short = (schematic: string): string => schematic.slice(0, 12);

const imageChange: Change = (running, { image, schematic }) => {
  const own = ownInstallerOf(running);
  const next = schematic === null ? `the installer ${repositoryOf(image)}` : `the Image Factory's schematic ${short(schematic)}`;
  // Check the running image first, because the machine's configuration may be out of date.
  if (running.schematic !== null && running.schematic !== schematic)
    return `its schematic ${short(running.schematic)} is replaced by ${next}`;
  if (own !== undefined) return own === repositoryOf(image) ? undefined : `its own installer ${own} is replaced by ${next}`;
  return running.schematic === schematic ? undefined : `its Talos has no schematic, may be a build of your own, and is replaced by ${next}`;
};

const extensionsChange: Change = (running, target) => {
  const isSameImage = imageChange(running, target) === undefined;
  const { extensions = [] } = running;
  if (!target.extensions) {
    const isUnsure = !isSameImage && extensions.length > 0;
    return isUnsure ? `it may lose ${extensionsIn(extensions)}: lightsout.yaml does not list those of the new image` : undefined;
  }
  const next = target.extensions.map((name) => name.replace(/^.*\//, ""));
  // An extension's name in the Image Factory may be longer or shorter than the name that the extension reports.
  const stays = (name: string) => next.some((one) => one === name || (isSameImage && (one.startsWith(name) || name.startsWith(one))));
  const lost = extensions.filter((name) => !stays(name));
  return lost.length > 0 ? `it loses ${extensionsIn(lost)}` : undefined;
};

const extensionsIn = (names: readonly string[]): string => `the ${plural(names.length, "extension")} ${names.join(", ")}`;

const platformChange: Change = ({ installer, platform }, target) => {
  if (target.platform === undefined) return undefined;
  if (platform !== undefined && platform !== target.platform) return `its platform changes from ${platform} to ${target.platform}`;
  // `metal` is the default in a configuration, so it does not show that somebody chose that platform.
  const configured = factoryInstallerIn(installer)?.platform ?? "metal";
  if (configured === "metal" || configured === target.platform) return undefined;
  return `its configuration names the installer for ${configured}, and it gets the one for ${target.platform}`;
};

const registryChange: Change = ({ factory, installer }, { image }) => {
  const next = factoryInstallerIn(image)?.registry;
  const known = [factoryInstallerIn(installer)?.registry, factory].filter((one) => one !== undefined);
  const now = known.find((one) => one !== publicFactory) ?? known[0];
  if (next === undefined || now === undefined || now === next) return undefined;
  return `its installer comes from ${next} instead of ${now}`;
};

/** Describes the properties that are known neither from the machine nor from lightsout.yaml. */
export function unknownOf(running: Build | undefined, stated: Stated): string[] {
  if (!running) return ["what it has run is not known, so it keeps nothing that lightsout.yaml does not declare"];
  const isKnown = (running.secureBoot ?? stated.secureBoot ?? factoryInstallerIn(running.installer)) !== undefined;
  return isKnown || hasSecureBoot(running) ? [] : ["it is not known whether it uses Secure Boot, and it gets the installer without"];
}

/** The changes that an approval of `agreed` does not cover. */
export const beyond = (agreed: readonly string[], changes: readonly string[]): string[] => changes.filter((one) => !agreed.includes(one));
