import type { Role } from "#adapters/inventory/mod.ts";
import type { Declaration } from "#adapters/machineconfig/mod.ts";
import { LightsoutError, present } from "#events";
import type { ConfigFinding } from "./problem.ts";
import { type KnownSchematic, schematicOf } from "./schematic.ts";
import type { SharedTalos, TalosConfig, WrittenTalos } from "./talos.ts";

type Declared = Omit<Declaration, "role" | "hostname" | "schematic" | "extensions" | "kernelArgs" | "stated">;

/**
 * What a machine is meant to run, with the values of its pool, `defaults` and `talos` merged in. Paths are absolute after loading. The
 * patches of `defaults` come first, then those of the pool, then those of the machine.
 */
export interface MachineTalos extends Declared {
  readonly schematic?: KnownSchematic;
  readonly registry: string;
  readonly follow?: true;
  /** The folder for the copies of a followed machine. Set by loading. */
  readonly copies?: string;
  readonly netboot: "pxe" | "http" | "media" | "first";
  readonly diskBoot: "auto" | "exit" | "exit-1" | "sanboot";
  readonly dhcpHostname: boolean;
  readonly arch: "amd64" | "arm64";
  readonly secureBoot: boolean;
  /** The keys that are written with their default value. A machine keeps what it runs only for keys that are not written. */
  readonly namedDefaults?: readonly ("arch" | "registry" | "secureBoot")[];
}

type Report = (finding: Omit<ConfigFinding, "path"> & { path: string[] }) => void;

/**
 * Merges the `talos` settings of one machine. The most specific value wins; `schematic`, `extensions` and `installer` count as one value. Patches and
 * modules are combined, labels and taints are merged by key. Returns `undefined` if nothing is configured for Talos.
 */
export function mergeTalos(
  levels: {
    readonly site: TalosConfig | undefined;
    readonly shared: readonly (SharedTalos | undefined)[];
    readonly own?: WrittenTalos | undefined;
  },
  about: { readonly role: Role; readonly hardware: string },
  report: Report,
): MachineTalos | undefined {
  const { site, own } = levels;
  /** The least specific comes first. */
  const all = [...levels.shared, own].filter((one) => one !== undefined);
  if (!site && all.length === 0) return undefined;
  const nearest = <Key extends keyof SharedTalos>(key: Key) => all.findLast((one) => one[key] !== undefined)?.[key];
  const together = <Key extends "patches" | "modules">(key: Key) => [...new Set(all.flatMap((one) => one[key]))];
  const image = all.findLast((one) => (one.schematic ?? one.extensions ?? one.installer) !== undefined);
  const installer = image?.installer;
  if (installer !== undefined && (image?.schematic ?? image?.extensions) !== undefined) {
    const path = ["talos", ...(image === own ? ["installer"] : [])];
    report({ path, message: "A custom installer cannot be combined with a schematic or extensions", fix: "Remove one of the two" });
  }
  const schematic = installer === undefined ? chooseSchematic(all, own, report) : undefined;
  const namedDefaults = [
    ...(nearest("arch") === "amd64" ? (["arch"] as const) : []),
    ...(site?.namesDefaultRegistry ? (["registry"] as const) : []),
    ...(nearest("secureBoot") === false ? (["secureBoot"] as const) : []),
  ];
  const { controlPlane, worker } = site?.base ?? {};
  return {
    ...present({
      version: nearest("version") ?? site?.version,
      kubernetes: nearest("kubernetes") ?? site?.kubernetes,
      follow: nearest("follow") || undefined,
      schematic,
      installer,
      platform: nearest("platform"),
      namedDefaults: namedDefaults.length > 0 ? namedDefaults : undefined,
      unchecked: nearest("unchecked"),
      disk: own?.disk,
      hasOwnBase: own?.config === undefined ? undefined : (true as const),
      base: own?.config ?? (about.role === "control-plane" ? controlPlane : worker),
    }),
    patches: together("patches"),
    labels: Object.assign({}, ...all.map((one) => one.labels)),
    taints: Object.assign({}, ...all.map((one) => one.taints)),
    modules: together("modules"),
    registry: site?.registry ?? "factory.talos.dev",
    netboot: nearest("netboot") ?? "pxe",
    diskBoot: nearest("diskBoot") ?? "auto",
    profile: nearest("profile") ?? [about.hardware, schematic?.id.slice(0, 8) ?? installer ?? "no schematic"].join(", "),
    dhcpHostname: nearest("dhcpHostname") ?? false,
    arch: nearest("arch") ?? "amd64",
    secureBoot: nearest("secureBoot") ?? false,
  };
}

/**
 * Returns the configured schematic, or the one that contains the configured extensions. Next to the id of a schematic, extensions only
 * describe its content.
 */
function chooseSchematic(all: readonly SharedTalos[], own: WrittenTalos | undefined, report: Report): KnownSchematic | undefined {
  const declaring = all.findLast((one) => one.schematic !== undefined || one.extensions !== undefined);
  if (!declaring) return undefined;
  const { extensions, schematic } = declaring;
  const where = ["talos", ...(declaring === own ? ["extensions"] : [])];
  if (schematic) {
    if (extensions && schematic.extensions) {
      report({ path: where, message: "The schematic is given in full, and extensions are listed too", fix: "List them in the schematic" });
    }
    return extensions ? { ...schematic, extensions } : schematic;
  }
  try {
    return schematicOf(extensions ?? []);
  } catch (error) {
    if (!(error instanceof LightsoutError)) throw error;
    report({ path: where, message: error.message, fix: "Write each extension like siderolabs/intel-ucode" });
    return undefined;
  }
}
