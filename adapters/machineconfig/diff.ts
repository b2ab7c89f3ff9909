import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { hidden } from "./arguments.ts";
import { decodeDocuments } from "./decode.ts";
import { type Document, identityOf, isMap, parseDocuments } from "./documents.ts";
import { secondsOf } from "./forms.ts";
import { isHiddenKey, isHiddenKind, withoutSecrets } from "./hide.ts";
import { releaseOf, type Shape, shapeAt, shapeOf } from "./release.ts";
import { meaningOf } from "./scalars.ts";

/** One difference between the declared and the running configuration. */
export interface ConfigDifference {
  /** The document: `v1alpha1`, `HostnameConfig`. */
  readonly document: string;
  /** Keys of the value; empty for a whole document. */
  readonly path: string;
  readonly is: "missing" | "unwanted" | "different";
  /** The value as text; `(hidden)` if it is a secret or may contain one. Absent if there is no value. */
  readonly declared?: string;
  readonly running?: string;
}

/** The key of a difference, with its document unless that is v1alpha1. */
export const placeOf = ({ document, path }: ConfigDifference): string =>
  [...(document === "v1alpha1" && path !== "" ? [] : [document]), ...(path === "" ? [] : [path])].join(" ");

/** Keys that identify an item of a list. The first one that an item has is used. */
const names = ["name", "interface", "deviceSelector", "mountPath", "vlanId", "hostname", "ip", "path"] as const;

/**
 * Returns the differences between two configurations; empty when they mean the same. The order of keys, of documents, and of list items
 * with a name does not matter. An empty field counts as absent, because Talos drops it, but an empty entry in a map with free keys is a
 * value. The result shows no secret. Throws `LO_MACHINE_CONFIG` for a text that cannot be read.
 */
export function diffConfig(declared: string | readonly Document[], running: string | readonly Document[]): ConfigDifference[] {
  const [left, right] = [read(declared, "the declared configuration"), read(running, "the running configuration")];
  const ids = new Set([...left.keys(), ...right.keys()]);
  return [...ids].flatMap((id) =>
    compare(left.get(id), right.get(id), { document: id, keys: [], secret: isHiddenKind(id.split("/")[0] ?? "") }),
  );
}

/** A short hash of what a configuration means. Journals store it: if it changes, raise the revisions of the functions that use it. */
export const fingerprint = (config: string): string =>
  hash("sha256", json(plain(Object.fromEntries(read(config, "the configuration")))), "hex").slice(0, 12);

function read(config: string | readonly Document[], name: string): ReadonlyMap<string, unknown> {
  const { documents } = decodeDocuments(typeof config === "string" ? parseDocuments(config, name) : config, releaseOf());
  const unify = (document: Document): unknown => asField("", inOneSpelling(document, shapeOf(document, releaseOf())), undefined);
  return new Map(documents.map((document) => [identityOf(document), unify(document)]));
}

/** Fields that select something by being there, such as the kind of a disk's key in `tpm: {}`. */
const selectors = new Set(["nodeID", "tpm", "tmpfs"]);

/** Removes what means nothing, and unifies the rest. talosctl writes `5m` as `5m0s`, and 0 for some numbers that nobody has set. */
function inOneSpelling(value: unknown, shape: Shape | undefined): unknown {
  if (shape?.is === "interface") return value;
  if (Array.isArray(value)) return value.map((item) => inOneSpelling(item, shape?.of));
  if (isMap(value)) {
    const entries = Object.entries(value).map(([key, item]) => {
      const inner = shapeAt(shape, key);
      const unified = inOneSpelling(item, inner);
      return [key, shape?.is === "map" ? unified : asField(key, unified, inner)];
    });
    return Object.fromEntries(entries.filter(([, item]) => item !== undefined));
  }
  const seconds = shape?.is === "Duration" ? secondsOf(String(value)) : undefined;
  return seconds === undefined ? value : `${seconds}s`;
}

/** Fields that are written as a map, with nothing set in it. They count as absent, but their keys are still compared one by one. */
const blankMaps = new WeakSet<object>();
const isAbsent = (value: unknown): boolean => value === undefined || (isMap(value) && blankMaps.has(value));

/** Talos cannot tell an empty field of a struct from an absent one. */
function asField(key: string, value: unknown, shape: Shape | undefined): unknown {
  if (Array.isArray(value)) return value.length > 0 ? value : undefined;
  if (isMap(value) && Object.values(value).every(isAbsent) && !selectors.has(key)) blankMaps.add(value);
  const isZero = value === 0 && shape !== undefined && !shape.pointer;
  return isZero || value === null || value === "" ? undefined : value;
}

interface Place {
  readonly document: string;
  readonly keys: readonly string[];
  readonly secret: boolean;
}

function compare(left: unknown, right: unknown, place: Place): ConfigDifference[] {
  if (isAbsent(left) && isAbsent(right)) return [];
  if (isMap(left) && isMap(right)) {
    const keys = new Set([...Object.keys(left), ...Object.keys(right)]);
    return [...keys].flatMap((key) => compare(own(left, key), own(right, key), under(place, key, isHiddenKey(key))));
  }
  if (Array.isArray(left) && Array.isArray(right)) {
    const [mine, theirs] = [keyed(left), keyed(right)];
    if (mine && theirs) {
      const keys = new Set([...mine.keys(), ...theirs.keys()]);
      return [...keys].flatMap((key) => compare(mine.get(key), theirs.get(key), under(place, `[${key}]`)));
    }
  }
  return isDeepStrictEqual(plain(left), plain(right)) ? [] : [difference(left, right, place)];
}

function difference(left: unknown, right: unknown, { document, keys, secret }: Place): ConfigDifference {
  const path = keys.join(".").replaceAll(".[", "[");
  const text = (value: unknown): string => (secret ? hidden : json(withoutSecrets(value, path)));
  return {
    document,
    path,
    is: isAbsent(right) ? "missing" : isAbsent(left) ? "unwanted" : "different",
    ...(!isAbsent(left) && { declared: text(left) }),
    ...(!isAbsent(right) && { running: text(right) }),
  };
}

const under = ({ document, keys, secret }: Place, key: string, isSecret = false): Place => ({
  document,
  keys: [...keys, key],
  secret: secret || isSecret,
});

/** The items of a list by name; `undefined` if an item has no name or two items share one. */
function keyed(list: readonly unknown[]): ReadonlyMap<string, unknown> | undefined {
  const found = new Map<string, unknown>();
  for (const item of list) {
    const name = isMap(item) ? names.find((key) => own(item, key) !== undefined) : undefined;
    const key = name === undefined || !isMap(item) ? undefined : `${name}=${json(item[name])}`;
    if (key === undefined || found.has(key)) return undefined;
    found.set(key, item);
  }
  return found;
}

const json = (value: unknown): string => JSON.stringify(value, (_, item) => meaningOf(item)) ?? "";

/** The value with sorted keys, and each scalar as what it means. */
function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plain);
  // The Image Factory has two names for the same installer.
  if (typeof value === "string") return value.replace(/\/metal-(?=installer(-secureboot)?\/[\da-f]{64}:)/, "/");
  if (!isMap(value)) return meaningOf(value);
  return Object.fromEntries(
    Object.entries(value)
      .flatMap(([key, item]) => (isAbsent(item) ? [] : [[key, plain(item)]]))
      .sort(),
  );
}

const own = (map: Readonly<Record<string, unknown>>, key: string) => (Object.hasOwn(map, key) ? map[key] : undefined);
