import { isObject } from "#events";

/** All values from BMC responses are read with these functions. They limit the length of texts and lists, so that callers need not. */

/** The longest text to read, in characters; longer text is cut. Messages and boot addresses have hundreds. */
const longestText = 2000;
/**
 * Most entries to read from a list inside a resource; the others are ignored. A collection with too many members is refused instead
 * (`collection.ts`).
 */
const maxEntries = 1000;

/** A JSON object from a BMC. Its members can be missing or have any type. */
export type Fields = Readonly<Record<string, unknown>>;

/** The value at `path`, or `undefined`. Reads own properties only, so that a name such as `constructor` finds nothing. */
export function at(value: unknown, ...path: readonly string[]): unknown {
  let here = value;
  for (const name of path) here = isObject(here) && Object.hasOwn(here, name) ? here[name] : undefined;
  return here;
}

/** The object at `path`, or an empty object. */
export function fields(value: unknown, ...path: readonly string[]): Fields {
  const found = at(value, ...path);
  return isObject(found) ? found : {};
}

/** The text at `path`, trimmed and cut to 2,000 characters; `undefined` if it is missing, empty or not text. */
export function text(value: unknown, ...path: readonly string[]): string | undefined {
  const found = at(value, ...path);
  const trimmed = typeof found === "string" ? bounded(found).trim() : "";
  return trimmed === "" ? undefined : trimmed;
}

/** Cuts long text. Copies the result, because a slice would keep the whole original text in memory. */
const bounded = (found: string): string => (found.length > longestText ? Buffer.from(found.slice(0, longestText)).toString() : found);

/** The finite number at `path`; some services send numbers as text. */
export function numeric(value: unknown, ...path: readonly string[]): number | undefined {
  const found = at(value, ...path);
  const parsed = typeof found === "string" ? Number(text(found) ?? Number.NaN) : found;
  return typeof parsed === "number" && Number.isFinite(parsed) ? parsed : undefined;
}

/** The time at `path` in milliseconds. Ignores years before 2001 and the year 9999, which BMCs report while their clock is not set. */
export function timeOf(value: unknown, ...path: readonly string[]): number | undefined {
  const ms = Date.parse(text(value, ...path) ?? "");
  return ms >= Date.UTC(2001, 0) && ms < Date.UTC(9999, 0) ? ms : undefined;
}

/** The first 1,000 entries of the list at `path`. A single object counts as a list of one, because iDRAC sends single messages that way. */
export function list(value: unknown, ...path: readonly string[]): readonly unknown[] {
  const found = at(value, ...path);
  if (Array.isArray(found)) return found.length > maxEntries ? found.slice(0, maxEntries) : found;
  return isObject(found) ? [found] : [];
}

/** The texts in the list at `path`. Ignores all other entries. */
export function texts(value: unknown, ...path: readonly string[]): readonly string[] {
  return list(value, ...path).flatMap((entry) => (typeof entry === "string" ? bounded(entry) : []));
}

/**
 * The path of the resource that the `@odata.id` at `path` links to. Drops the host name of the link: behind NAT it is wrong, and
 * credentials must never be sent to another host.
 */
export function link(value: unknown, ...path: readonly string[]): string | undefined {
  return pathOf(at(value, ...path, "@odata.id"));
}

/** The `@odata.id`s of a list of links. */
export function links(value: unknown, ...path: readonly string[]): readonly string[] {
  return list(value, ...path).flatMap((entry) => link(entry) ?? []);
}

/**
 * Path and query of an absolute or relative reference; `undefined` if it is not a valid HTTP reference or is too long. Keeps a trailing
 * slash.
 */
export function pathOf(reference: unknown): string | undefined {
  if (typeof reference !== "string" || reference.length > longestText || reference.trim() === "") return undefined;
  const base = "http://bmc/";
  if (!URL.canParse(reference, base)) return undefined;
  const url = new URL(reference, base);
  return /^https?:$/.test(url.protocol) ? url.pathname + url.search : undefined;
}

/** Like `pathOf`, but `undefined` if the reference leaves `origin`. Use this for redirects. */
export function pathWithin(origin: string, reference: string | undefined): string | undefined {
  if (!reference || !URL.canParse(reference, origin)) return undefined;
  const url = new URL(reference, origin);
  return url.origin === origin ? url.pathname + url.search : undefined;
}
