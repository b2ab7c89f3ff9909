/**
 * An unquoted scalar whose spelling a number or boolean would lose, such as `1.10`, `0644`, `True` or a date. Its key decides what it
 * means: Talos takes the spelling where it wants a text, and the value elsewhere. It is printed as it was written.
 */
export class Unquoted {
  readonly text: string;
  /** A `bigint` is an integer of YAML, a `number` is a float. */
  readonly value: bigint | number | boolean | Date;

  constructor(text: string, value: Unquoted["value"]) {
    this.text = text;
    this.value = value;
  }

  toString(): string {
    return this.text;
  }
}

/** Reads a scalar without quotes as Go's YAML library does, which follows neither YAML 1.1 nor 1.2 in full. */
export function readScalar(text: string): Unquoted | string | number | boolean | null {
  if (/^(|~|null|Null|NULL)$/.test(text)) return null;
  if (text === "true" || text === "false") return text === "true";
  if (/^(True|TRUE|False|FALSE)$/.test(text)) return new Unquoted(text, text.startsWith("T"));
  const value = /^[-+.\d]/.test(text) ? (readDate(text) ?? readNumber(text)) : undefined;
  if (value === undefined) return text;
  return String(Number(value)) === text && Math.abs(Number(value)) <= Number.MAX_SAFE_INTEGER ? Number(value) : new Unquoted(text, value);
}

function readNumber(text: string): bigint | number | undefined {
  const sign = text.startsWith("-") ? -1 : 1;
  if (/^[-+]?\.(inf|Inf|INF)$/.test(text)) return sign * Number.POSITIVE_INFINITY;
  if (/^\.(nan|NaN|NAN)$/.test(text)) return Number.NaN;
  if (text === "-0") return -0;
  const digits = text.replace(text.startsWith(".") ? /(?<=\d)_(?=\d)/g : /_/g, "").replace(/^[-+]/, "");
  if (/^(0x[\da-f]{1,64}|0o?[0-7]{1,64}|0b[01]{1,64}|0|[1-9]\d{0,19})$/i.test(digits)) {
    const whole = BigInt(sign) * BigInt(digits.replace(/^0(?=\d)/, "0o"));
    if (whole >= -(2n ** 63n) && whole < 2n ** 64n) return whole;
  }
  return /^(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?$/i.test(digits) && Number.isFinite(Number(digits)) ? sign * Number(digits) : undefined;
}

function readDate(text: string): Date | undefined {
  if (!/^\d{4}-\d\d?-\d\d?(T\d\d?:\d\d?:\d\d?(\.\d+)?(Z|[-+]\d\d:\d\d)| \d\d?:\d\d?:\d\d?(\.\d+)?)?$/i.test(text)) return undefined;
  const date = new Date(text.replace(/(?<=[-T :])\d(?!\d)/gi, "0$&").replace(/ (.*)/, "T$1Z"));
  return Number.isNaN(date.getTime()) ? undefined : date;
}

/** The text that Talos holds for a scalar; `undefined` for null, lists and maps. */
export const textOf = (given: unknown): string | undefined =>
  given instanceof Unquoted || ["string", "number", "boolean"].includes(typeof given) ? String(given) : undefined;

/** The value of a scalar without its spelling. Everything else is returned as it is. */
export function meaningOf(given: unknown): unknown {
  if (!(given instanceof Unquoted)) return given;
  return typeof given.value === "bigint" ? Number(given.value) : given.value;
}

/** The boolean that Talos reads where it wants one: there it takes the words of YAML 1.1 too. */
export function flagOf(given: unknown): boolean | undefined {
  const value = meaningOf(given);
  if (typeof value !== "string") return typeof value === "boolean" ? value : undefined;
  if (/^(y|Y|yes|Yes|YES|on|On|ON)$/.test(value)) return true;
  return /^(n|N|no|No|NO|off|Off|OFF)$/.test(value) ? false : undefined;
}

/** Whether Go puts this text in quotes, because some reader of YAML would take it for something else. */
export const needsQuotes = (text: string): boolean =>
  readScalar(text) !== text || flagOf(text) !== undefined || /^(<<|[-+]?\d[\d_]*(:[0-5]?\d)+(\.[\d_]*)?)$/.test(text);
