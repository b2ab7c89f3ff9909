import type { Role } from "#adapters/inventory/mod.ts";
import { present } from "#events";
import { isRawMap, type Raw } from "../../../schema/document.ts";
import { pool } from "../../../schema/machine.ts";
import { talos as siteTalos } from "../../../schema/talos.ts";
import { type MachineTalos, mergeTalos } from "../../../schema/talos-merge.ts";
import type { RawMap } from "../file.ts";
import { type Keys, Noted } from "../insert.ts";

/** What machines may have in common. What is absent is not known. */
export interface Traits {
  readonly role?: Role | "hypervisor";
  readonly gpus?: number;
  readonly version?: string;
  readonly kubernetes?: string;
  /** The id of a schematic, or a site's own installer. In the file the one replaces the other. */
  readonly image?: string;
  readonly platform?: string;
  readonly secureBoot?: boolean;
  readonly arch?: string;
  /** The file has only one, for all machines. */
  readonly registry?: string;
}

/** What the file means where it says nothing. */
export const unwritten: Traits = { role: "worker", gpus: 0, platform: "metal", secureBoot: false, arch: "amd64" };

const entriesOf = (traits: Traits) => Object.entries(traits) as [keyof Traits, unknown][];

/** The values that most machines have. A trait that is not known of one is left out, because that one would inherit it. */
export function commonTo(all: readonly Traits[]): Traits {
  const common = entriesOf(all[0] ?? {}).flatMap(([key]) => {
    const byValue = Map.groupBy(all, (one) => one[key]);
    const most = [...byValue].find(([, some]) => some.length > all.length / 2);
    return most && !byValue.has(undefined) ? [[key, most[0]]] : [];
  });
  return Object.fromEntries(common);
}

/** The traits that have to be written where `inherited` holds. */
export const beyond = (traits: Traits, inherited: Traits): Traits =>
  Object.fromEntries(entriesOf(traits).filter(([key, value]) => value !== inherited[key]));

/** The traits that `known` says nothing about. */
export const unknownTo = (traits: Traits, known: Traits): Traits =>
  Object.fromEntries(entriesOf(traits).filter(([key]) => known[key] === undefined));

/** Traits as the keys of a machine, a pool or `defaults`. @param extensions what a schematic has, by its id */
export function keysFor(traits: Traits, extensions: ReadonlyMap<string, readonly string[]>, more: Keys = {}): Keys {
  const { arch, gpus, image, kubernetes, platform, role, secureBoot, version } = traits;
  const named = image?.includes("/")
    ? { installer: image }
    : { schematic: image && new Noted(image, extensions.get(image)?.join(", ") ?? "") };
  const talos = present({ version, kubernetes, ...named, platform, secureBoot, arch, ...more });
  return present({ role, gpus, talos: Object.keys(talos).length > 0 ? talos : undefined });
}

/** What is declared for a machine's Talos. */
export function declaredIn(talos: MachineTalos | undefined): Traits {
  const { arch, installer, kubernetes, namedDefaults = [], platform, schematic, secureBoot, version } = talos ?? {};
  return present({
    version,
    kubernetes,
    image: schematic?.id ?? installer,
    platform,
    secureBoot: secureBoot || namedDefaults.includes("secureBoot") ? secureBoot : undefined,
    arch: arch !== "amd64" || namedDefaults.includes("arch") ? arch : undefined,
  });
}

export const mapAt = (raw: Raw, ...path: readonly string[]): RawMap => {
  const found = path.reduce((map, key) => (isRawMap(map) && Object.hasOwn(map, key) ? map[key] : undefined), raw);
  return isRawMap(found) ? found : {};
};

const pick = (map: RawMap, keys: readonly string[]): RawMap => present(Object.fromEntries(keys.map((key) => [key, map[key]])));
const versionKeys = ["version", "kubernetes"];
const talosKeys = [...versionKeys, "schematic", "extensions", "installer", "platform", "secureBoot", "arch"];

/** What these settings declare for the machines of a pool. */
export function inheritedIn(settings: RawMap, name: string): Traits {
  // The other keys may hold secrets and placeholders, which only the loader reads.
  const [defaults, own] = [mapAt(settings, "defaults"), mapAt(settings, "pools", name)].map(
    (level) => pool.safeParse({ ...pick(level, ["role", "gpus"]), talos: pick(mapAt(level, "talos"), talosKeys) }).data,
  );
  const site = siteTalos.safeParse(pick(mapAt(settings, "talos"), versionKeys)).data;
  const talos = mergeTalos({ site, shared: [defaults?.talos, own?.talos] }, { role: "worker", hardware: "" }, () => undefined);
  return { ...present({ role: own?.role ?? defaults?.role, gpus: own?.gpus ?? defaults?.gpus }), ...declaredIn(talos) };
}
