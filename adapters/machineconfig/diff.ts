import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { decodeDocuments } from "./decode.ts";
import { type Document, identityOf, isMap, parseDocuments } from "./documents.ts";
import { secondsOf } from "./forms.ts";
import { hidden, isHiddenKey, isHiddenKind, withoutSecrets } from "./hide.ts";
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

/** Keys that identify an item of a list. The first one that an item has is used. */
const names = ["name", "interface", "deviceSelector", "mountPath", "vlanId", "hostname", "ip", "path"] as const;

/**
 * Returns the differences between two configurations; empty when they mean the same. The order of keys, of documents, and of list items
 * with a name does not matter. A key that is empty or null counts as absent, because Talos drops it. The result shows no secret. Throws
 * `LO_MACHINE_CONFIG` for a text that cannot be read.
 */
export function diffConfig(declared: string | readonly Document[], running: string | readonly Document[]): ConfigDifference[] {
  const [left, right] = [read(declared, "the declared configuration"), read(running, "the running configuration")];
  const ids = new Set([...left.keys(), ...right.keys()]);
  return [...ids].flatMap((id) =>
    compare(left.get(id), right.get(id), { document: id, keys: [], secret: isHiddenKind(id.split("/")[0] ?? "") }),
  );
}

/** A short hash of what a configuration means. */
export const fingerprint = (config: string): string =>
  hash("sha256", json(plain(Object.fromEntries(read(config, "the configuration")))), "hex").slice(0, 12);

function read(config: string | readonly Document[], name: string): ReadonlyMap<string, unknown> {
  const { documents } = decodeDocuments(typeof config === "string" ? parseDocuments(config, name) : config, releaseOf());
  return new Map(documents.map((document) => [identityOf(document), inOneSpelling(document, shapeOf(document, releaseOf()))]));
}

/** talosctl writes `5m` as `5m0s`, and 0 for some numbers that nobody has set. */
function inOneSpelling(value: unknown, shape: Shape | undefined): unknown {
  if (!shape || shape.is === "interface") return value;
  if (Array.isArray(value)) return value.map((item) => inOneSpelling(item, shape.of));
  if (isMap(value)) {
    const entries = Object.entries(value).filter(([key, item]) => item !== 0 || !shape.keys?.[key] || shape.keys[key].pointer);
    return Object.fromEntries(entries.map(([key, item]) => [key, inOneSpelling(item, shapeAt(shape, key))]));
  }
  const seconds = shape.is === "Duration" ? secondsOf(String(value)) : undefined;
  return seconds === undefined ? value : `${seconds}s`;
}

interface Place {
  readonly document: string;
  readonly keys: readonly string[];
  readonly secret: boolean;
}

function compare(left: unknown, right: unknown, place: Place): ConfigDifference[] {
  if (isEmpty(left) && isEmpty(right)) return [];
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
  const is = isEmpty(right) ? "missing" : isEmpty(left) ? "unwanted" : "different";
  return {
    document,
    path: keys.join(".").replaceAll(".[", "["),
    is,
    ...(!isEmpty(left) && { declared: text(left, secret) }),
    ...(!isEmpty(right) && { running: text(right, secret) }),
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

/** The value as text, without the secrets in it. */
const text = (value: unknown, secret: boolean): string => (secret ? hidden : json(withoutSecrets(value)));
const json = (value: unknown): string => JSON.stringify(value, (_, item) => meaningOf(item)) ?? "";

/** The value without its empty members, so that a key set to null equals an absent one. */
function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plain);
  // The Image Factory has two names for the same installer.
  if (typeof value === "string") return value.replace(/\/metal-(?=installer(-secureboot)?\/[\da-f]{64}:)/, "/");
  if (!isMap(value)) return meaningOf(value);
  return Object.fromEntries(
    Object.entries(value)
      .flatMap(([key, item]) => (isEmpty(item) ? [] : [[key, plain(item)]]))
      .sort(),
  );
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === "") return true;
  if (Array.isArray(value)) return value.length === 0;
  return isMap(value) && Object.values(value).every(isEmpty);
}

const own = (map: Readonly<Record<string, unknown>>, key: string) => (Object.hasOwn(map, key) ? map[key] : undefined);
