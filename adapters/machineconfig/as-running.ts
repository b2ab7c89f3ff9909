import { at, type Document, isMap, kindOf, without } from "./documents.ts";
import type { InstallFact } from "./port.ts";

/** The kind of a document, `undefined` for v1alpha1, and the keys in it. */
type Place = readonly [kind: string | undefined, ...keys: string[]];

const places: Readonly<Record<InstallFact, readonly Place[]>> = {
  hostname: [
    [undefined, "machine", "network", "hostname"],
    ["HostnameConfig", "hostname"],
    ["HostnameConfig", "auto"],
  ],
  installer: [
    [undefined, "machine", "install", "image"],
    ["UnattendedInstallConfig", "installer", "image"],
  ],
  disk: [
    [undefined, "machine", "install", "disk"],
    [undefined, "machine", "install", "diskSelector"],
    ["UnattendedInstallConfig", "provisioning", "diskSelector"],
  ],
};

/**
 * Writes these facts as the running configuration does, such as a name that comes from DHCP or an installer from before an upgrade. A fact
 * stays as it is if the two configurations keep it in different documents.
 */
export function withRunningFacts(wanted: readonly Document[], running: readonly Document[], facts: readonly InstallFact[]): Document[] {
  const inBoth = ([kind]: Place): boolean => kind === undefined || !kindOf(wanted, kind) === !kindOf(running, kind);
  const kept = facts.flatMap((fact) => (places[fact].every(inBoth) ? places[fact] : []));
  return wanted.map((document) => {
    const other = running.find(({ kind }) => kind === document.kind);
    return kept.reduce((now, [kind, ...keys]) => (kind === document.kind ? withValue(now, keys, at(other, ...keys)) : now), document);
  });
}

/** `undefined` removes the key, and the maps that are empty without it. */
function withValue(map: Document, [key, ...rest]: readonly string[], value: unknown): Document {
  if (key === undefined || at(map, key, ...rest) === value) return map;
  const inner = map[key];
  const next = rest.length === 0 ? value : withValue(isMap(inner) ? inner : {}, rest, value);
  const isEmpty = next === undefined || (rest.length > 0 && Object.keys(next as Document).length === 0);
  return isEmpty ? without(map, key) : { ...map, [key]: next };
}
