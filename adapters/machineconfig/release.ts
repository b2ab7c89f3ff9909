import { readFileSync } from "node:fs";
import { parseVersion } from "#events";
import { type Document, identityOf } from "./documents.ts";

/** The type of a value in Talos's source. `npm run talos-shapes` writes these to `gen/`. */
export interface Shape {
  /** A kind of Go (`struct`, `map`, `slice`, `string`, `uint16`, `interface`, …), `word`, or a type with its own syntax (`Duration`). */
  readonly is: string;
  /** Talos can tell whether the value was written. Otherwise an absent value and an empty one are the same. */
  readonly pointer?: boolean;
  /** `replace`, or the name of a type that has its own way to merge. */
  readonly merge?: string;
  /** For a `word`: those that Talos reads, and the one that counts as empty. */
  readonly words?: readonly string[];
  readonly zero?: string;
  /** The items of a slice, the values of a map. */
  readonly of?: Shape;
  readonly keys?: Readonly<Record<string, Shape>>;
}

interface DocumentShape extends Shape {
  readonly controlPlanesOnly?: boolean;
  /** Kinds of which there must be no document with the same name. */
  readonly excludes?: readonly string[];
}

/** What one minor version of Talos 1 reads. */
export interface Release {
  readonly minor: number;
  /** It is newer than every table, so it may read more than `kinds` says. */
  readonly newer: boolean;
  readonly kinds: ReadonlyMap<string, DocumentShape>;
  /** Paths that the user has declared valid, although the table does not allow them. */
  readonly unchecked?: readonly string[] | undefined;
}

/** The minor versions that have a table. */
export const tables = { oldest: 12, newest: 14 } as const;

/** Older versions are judged by the oldest table, without the kinds that came later. These are the kinds that each one added. */
const added: Readonly<Record<number, readonly string[]>> = {
  0: [
    ...["v1alpha1", "EventSinkConfig", "ExtensionServiceConfig", "KmsgLogConfig", "KubeSpanEndpointsConfig", "NetworkDefaultActionConfig"],
    ...["NetworkRuleConfig", "SideroLinkConfig", "TrustedRootsConfig", "VolumeConfig", "WatchdogTimerConfig"],
  ],
  10: ["EthernetConfig", "PCIDriverRebindConfig", "UserVolumeConfig"],
  11: ["ExistingVolumeConfig", "RawVolumeConfig", "SwapVolumeConfig", "ZswapConfig"],
};

const loaded = new Map<number, Release>();

/** The release of a version such as `v1.13.9`; without one, the newest that has a table. A table is read when it is first needed. */
export function releaseOf(version = ""): Release {
  const given = parseVersion(version) ?? { major: 1, minor: tables.newest };
  const minor = given.major > 1 ? tables.newest + 1 : given.minor;
  const release = loaded.get(minor) ?? load(minor);
  loaded.set(minor, release);
  return release;
}

function load(minor: number): Release {
  const file = new URL(`gen/talos-1.${Math.min(Math.max(minor, tables.oldest), tables.newest)}.json`, import.meta.url);
  const { kinds } = JSON.parse(readFileSync(file, "utf8")) as { kinds: Record<string, DocumentShape> };
  const early = Object.entries(added).flatMap(([since, names]) => (Number(since) <= minor ? names : []));
  const read = Object.entries(kinds).filter(([kind]) => minor >= tables.oldest || early.includes(kind));
  return { minor, newer: minor > tables.newest, kinds: new Map(read) };
}

/** The shape of a document; `undefined` if the release does not know its kind. */
export const shapeOf = (document: Document, { kinds }: Release): DocumentShape | undefined =>
  kinds.get(identityOf(document).split("/")[0] ?? "");

/** The shape of the value under a key; `undefined` if the key is not known. Everything below an `interface` is one too. */
export function shapeAt(shape: Shape | undefined, key: string): Shape | undefined {
  if (shape?.keys) return Object.hasOwn(shape.keys, key) ? shape.keys[key] : undefined;
  return shape?.is === "interface" ? shape : shape?.of;
}
