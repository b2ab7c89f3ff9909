import { shown } from "#adapters/values.ts";
import { nearest } from "#events";
import { isRawMap, type Raw } from "./document.ts";
import type { ConfigFinding } from "./problem.ts";
import { isReference, type Referenced, Secret } from "./secret.ts";

type Path = readonly (string | number)[];

/** A part of the file with secrets in the place of references. */
export type Revealed = Raw | Secret | Revealed[] | { [key: string]: Revealed };

/** A configuration with references read, and with the placeholders `<name>`, `<rack>` and `<pool>` filled in. */
export interface Texts {
  /** The whole configuration, as the schema takes it. Placeholders in `defaults` and `pools` stand for themselves: `rack` for `<rack>`. */
  readonly revealed: Revealed;
  /** The machines with their own placeholders filled in. References are still texts. */
  readonly machines: readonly Raw[];
  /** The keys of `defaults` or of a pool that contain placeholders, filled in for one machine. `undefined` if there are none. */
  inherited(level: Path, machine: number): Revealed;
  /** Reports what a machine lacks for the texts that it has inherited. `merged` shows which of them it uses. */
  settle(merged: object, machine: number): void;
}

const keys = ["name", "rack", "pool"] as const;
type Key = (typeof keys)[number];
const isKey = (key: unknown): key is Key => keys.some((one) => one === key);

/** Stands for a secret that was not read. It is long enough for every device, so that it causes no second error. */
const unread = "not read";

/** The key of an expression in CEL, where `<` and `>` compare. */
const verbatim = "condition";

const placeholder = /<([^<>]*)>/g;
const hasPlaceholder = (raw: Raw): boolean =>
  typeof raw === "string"
    ? raw.search(placeholder) >= 0
    : raw !== undefined && Object.entries(raw).some(([key, item]) => key !== verbatim && hasPlaceholder(item));

/** Marks a missing value in a text until it is known whether the machine uses that text. The marker is valid in host names and labels. */
const absent = (key: Key) => `x0no0${key}0x`;
const anyAbsent = /x0no0(name|rack|pool)0x/g;

/** A text as it was written, if the machine lacks a value for it. */
export const asWritten = (text: string): string => text.replace(anyAbsent, "<$1>");

/**
 * @param refer reads the secret that a text refers to, and returns `undefined` for any other text
 * @param found gets everything that is wrong with a text
 */
export function createTexts(written: Raw, refer: (text: string) => Referenced | undefined, found: ConfigFinding[]): Texts {
  const { defaults, pools, machines: listed, ...rest } = isRawMap(written) ? written : {};
  const machines = Array.isArray(listed) ? listed : [];
  const usualPool = (isRawMap(defaults) && defaults.pool) || "default";
  const values = machines.map((machine) => {
    const { name, pool = usualPool, rack }: { [key: string]: Raw } = isRawMap(machine) ? machine : {};
    return { name, pool, rack };
  });
  const fill = (text: string, own: { readonly [Each in Key]?: Raw }) =>
    text.replace(placeholder, (_, key: string) => (isKey(key) ? String(own[key] || absent(key)) : "x"));

  const read = (text: string, path: Path): string | Secret => {
    const reference = refer(text);
    if (!reference) return text;
    if ("secret" in reference) return reference.secret;
    found.push({ path: [...path], ...reference });
    return new Secret(unread);
  };
  const refuseUnknown = (text: string, path: Path) => {
    for (const [all, key] of text.matchAll(placeholder)) {
      const near = nearest(all, ["<name>", "<rack>", "<pool>"], 1)[0];
      const fix = near === undefined ? "Use <name>, <rack> or <pool>" : `Did you mean ${near}?`;
      if (!isKey(key)) found.push({ path: [...path], message: `${shown(all)} is not a known placeholder`, fix });
      // A CSV file must not choose the program of an outlet through a name or rack.
      else if (isKey(path.at(-1)) || (path.at(-1) === "program" && path.includes("mains")))
        found.push({ path: [...path], message: `${shown(all)} cannot be used here`, fix: `Write the ${path.at(-1)} itself` });
    }
  };
  /** Whether the machine lacks a value for the text. */
  const refuseAbsent = (text: string, path: Path): boolean => {
    const key = text.match(anyAbsent)?.map(asWritten)[0]?.slice(1, -1);
    if (key === undefined) return false;
    const message = `${shown(asWritten(text))} needs the ${key} of the machine, which has none`;
    const where = path.slice(2).filter((step) => !/^\d+$/.test(String(step)));
    found.push({ path: [...path], message, fix: `Set the machine's ${key}, or set ${where.join(".")} on the machine` });
    return true;
  };

  const own = machines.map((machine, index) => {
    if (!hasPlaceholder(machine)) return machine;
    return mapTexts(machine, ["machines", index], (text, path) => {
      refuseUnknown(text, path);
      const filled = fill(text, values[index] ?? {});
      return refuseAbsent(filled, path) ? "x" : filled;
    }) as Raw;
  });
  const sample = (text: string, path: Path) => {
    if (!hasPlaceholder(text)) return read(text, path);
    refuseUnknown(text, path);
    return isReference(text) ? new Secret(unread) : fill(text, { name: "name", rack: "rack", pool: "pool" });
  };
  const inherits = hasPlaceholder(defaults) || hasPlaceholder(pools);
  const parts = new Map<string, Raw>();
  /** The keys of a level that contain placeholders. */
  const partOf = (level: Path): Raw => {
    const id = level.join(" ");
    if (parts.has(id)) return parts.get(id);
    const all = level.reduce<Raw>((part, key) => (isRawMap(part) && Object.hasOwn(part, key) ? part[key] : undefined), { defaults, pools });
    const some = isRawMap(all) ? Object.entries(all).filter(([key, item]) => !isKey(key) && hasPlaceholder(item)) : [];
    parts.set(id, some.length > 0 ? Object.fromEntries(some) : undefined);
    return parts.get(id);
  };
  const settle = (part: unknown, path: (string | number)[]): void => {
    if (typeof part === "string") refuseAbsent(part, path);
    else if (part instanceof Secret) part.reveal();
    else if (typeof part === "object" && part !== null) {
      for (const [key, item] of Object.entries(part)) {
        path.push(key);
        settle(item, path);
        path.pop();
      }
    }
  };
  return {
    revealed: isRawMap(written)
      ? {
          ...(mapTexts(rest, [], read) as object),
          ...(defaults !== undefined && { defaults: mapTexts(defaults, ["defaults"], sample) }),
          ...(pools !== undefined && { pools: mapTexts(pools, ["pools"], sample) }),
          ...(listed !== undefined && { machines: mapTexts(Array.isArray(listed) ? own : listed, ["machines"], read) }),
        }
      : mapTexts(written, [], read),
    machines: own,
    inherited: (level, machine) =>
      mapTexts(partOf(level), ["machines", machine], (text, path) => {
        const filled = fill(text, values[machine] ?? {});
        if (!isReference(filled)) return filled;
        const at = [...path];
        // Read the secret only when it is needed. The file may not exist for a machine that has its own password.
        let secret: Secret | string | undefined;
        const reveal = (): string => {
          secret = refuseAbsent(filled, at) ? unread : read(filled, at);
          return secret instanceof Secret ? secret.reveal() : secret;
        };
        return new Secret(reveal, () => (secret instanceof Secret ? secret.reread() : undefined));
      }),
    settle(merged, machine) {
      if (inherits) settle(merged, ["machines", machine]);
    },
  };
}

/** Replaces every text. `path` changes while this runs: a caller that keeps it must copy it. */
function mapTexts(raw: Raw, path: (string | number)[], change: (text: string, path: Path) => Revealed): Revealed {
  if (typeof raw === "string") return change(raw, path);
  if (raw === undefined) return undefined;
  const inside = (key: string | number, item: Raw) => {
    path.push(key);
    const changed = mapTexts(item, path, change);
    path.pop();
    return changed;
  };
  if (Array.isArray(raw)) return raw.map((item, index) => inside(index, item));
  const map: { [key: string]: Revealed } = {};
  for (const key of Object.keys(raw)) map[key] = key === verbatim ? raw[key] : inside(key, raw[key]);
  return map;
}
