import { isObject, LightsoutError, mapInSlices, maxEventDepth, systemClock } from "#events";
import { hidden, withoutArguments } from "../machineconfig/arguments.ts";

/** Viewers get no values of machine configurations. The other roles get what `config diff` shows. */
type Reader = "viewer" | "operator" | "admin";

const isLong = (value: unknown): value is readonly unknown[] => Array.isArray(value) && value.length > 500;

/**
 * The same API, with everything that its methods return, yield or pass to a callback redacted for a role. Every interface reads through
 * this, so a new route or method is covered too. If the API has a member `mask`, the site's secrets are masked as well.
 */
export function redactedFor<Api extends object>(role: Reader, api: Api): Api {
  const mask = maskOf(api);
  const redact = (value: unknown): unknown => redactValue(value, { role, mask, isShown: true });
  const maskError = (error: unknown): never => {
    throw mask && error instanceof LightsoutError ? Object.assign(error, { message: mask(error.message) }) : error;
  };
  const redactCallback = (argument: unknown): unknown =>
    typeof argument === "function" ? (...values: unknown[]) => argument(...values.map(redact)) : argument;
  /** Redacts the long lists among the fields of an answer in slices. */
  const redactLong = async (value: unknown): Promise<unknown> => {
    if (isLong(value)) return mapInSlices(systemClock, value, redact);
    if (!isObject(value) || ArrayBuffer.isView(value) || !Object.values(value).some(isLong)) return redact(value);
    const fields: [string, unknown][] = [];
    for (const [key, item] of Object.entries(value)) fields.push([key, await redactLong(item)]);
    return Object.fromEntries(fields);
  };
  async function* redactEach(items: AsyncIterable<unknown>): AsyncGenerator<unknown> {
    for await (const item of items) yield redact(item);
  }
  return new Proxy(api, {
    get(target, key) {
      const member: unknown = Reflect.get(target, key);
      // A dead letter's event is sent again, and not shown.
      if (typeof member !== "function" || key === "deadEvent") return member;
      // A plan is made now, without secrets. It quotes differences as JSON within JSON, which would be taken for truncated values.
      if (key === "plan" && role !== "viewer") return async (event: unknown) => redactValue(await member.call(target, event), { mask });
      return (...given: unknown[]) => {
        const result = member.apply(target, given.map(redactCallback));
        if (result instanceof Promise) return result.then(redactLong, maskError);
        return result?.[Symbol.asyncIterator] ? redactEach(result) : redact(result);
      };
    },
  });
}

/**
 * Redacts the configuration differences in every text of a value. The value is not changed, and parts without any keep their identity.
 *
 * @param from the API that has returned the value, for its `mask`
 */
export const redactDifferences = <Value>(value: Value, role: Reader, from: object = {}): Value =>
  redactValue(value, { role, mask: maskOf(from) }) as Value;

/** The deepest event, within a journal or a list. Lightsout has never stored a configuration difference below this. */
const maxDepth = maxEventDepth + 16;

interface Redaction {
  readonly role?: Reader;
  readonly mask?: ((text: string) => string) | undefined;
  /** Also hides the kernel arguments of a network boot, and whatever is nested too deeply to be sent. A backup's runs need both. */
  readonly isShown?: true;
}

const maskOf = (api: object): Redaction["mask"] => Reflect.get(api, "mask");

/** A secret may also be the name of a machine. Clients send names, ids and commands back, so only sentences are masked. */
const isSentence = (text: string): boolean => text.includes(" ") && !text.startsWith("lightsout ");
const idKeys: ReadonlySet<string> = new Set(["id", "step"]);

function redactValue(value: unknown, how: Redaction, depth = 0): unknown {
  const { isShown, mask, role } = how;
  if (typeof value === "string") {
    const text = role && value.includes(" declared") ? redactText(value, role) : value;
    return mask && isSentence(text) ? mask(text) : text;
  }
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return value;
  if (depth > maxDepth) return isShown ? "(omitted: nested too deeply)" : value;
  if (Array.isArray(value)) {
    // A callback would double the stack that each level needs.
    let items: unknown[] | undefined;
    for (let index = 0; index < value.length; index += 1) {
      const shown = redactValue(value[index], how, depth + 1);
      if (Object.is(shown, value[index])) continue;
      items ??= [...value];
      items[index] = shown;
    }
    return items ?? value;
  }
  const fields = value as Readonly<Record<string, unknown>>;
  let copy: Record<string, unknown> | undefined;
  for (const key in fields) {
    const item = fields[key];
    if (typeof item === "string" && idKeys.has(key) && !item.includes(" declared")) continue;
    const isBootArguments = isShown && key === "args" && "initramfs" in fields;
    const shown = isBootArguments ? withoutArguments(item, "extraKernelArgs") : redactValue(item, how, depth + 1);
    if (Object.is(shown, item)) continue;
    copy ??= { ...fields };
    copy[key] = shown;
  }
  return copy ?? value;
}

/**
 * Every release stores a difference as text, alone or within a longer one: `<path>: declared <JSON>, running <JSON>`,
 * `<path>: declared <JSON>, but missing` or `<path>: not declared, running <JSON>`.
 */
const firstValue = /: (?:declared|not declared, running) (?=["[{\\\d-]|true|false|null|\(hidden\))/;
const secondValue = ", running ";

function redactText(text: string, role: Reader): string {
  let shown = "";
  let rest = text;
  const takeValue = (start: number, path: string): void => {
    const end = start + lengthOfValue(rest.slice(start));
    shown += rest.slice(0, start) + (role === "viewer" ? hidden : redactJson(rest.slice(start, end), path));
    rest = rest.slice(end);
  };
  for (let found = firstValue.exec(rest); found; found = firstValue.exec(rest)) {
    const path = rest.slice(0, found.index);
    takeValue(found.index + found[0].length, path);
    if (rest.startsWith(secondValue)) takeValue(secondValue.length, path);
  }
  return shown + rest;
}

/** The length of the value with which a text begins. A truncated or escaped value reaches to the end of the text. */
function lengthOfValue(text: string): number {
  const scalar = /^(\(hidden\)|[\w.+-]*\w)/.exec(text);
  if (scalar) return scalar[0].length;
  if (/^[[{]*\\/.test(text)) return text.length;
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < text.length; at += 1) {
    const char = text.charAt(at);
    if (char === "\\") at += 1;
    else if (char === '"') isInString = !isInString;
    else if (!isInString && "[{".includes(char)) depth += 1;
    else if (!isInString && "]}".includes(char)) depth -= 1;
    if (depth === 0 && !isInString) return at + 1;
  }
  return text.length;
}

/** Releases up to 0.4 stored the values of free-form arguments. */
function redactJson(json: string, path: string): string {
  try {
    return JSON.stringify(withoutArguments(JSON.parse(json), path));
  } catch {
    return hidden;
  }
}
