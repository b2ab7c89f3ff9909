import type { Dice } from "./mutate.ts";
import { pick } from "./sample.ts";

/** Parses input that contains one hostile value. It may refuse the input, but must not fail from a bug. */
export type Read = (hostile: unknown) => unknown;

/** A hostile value of any size: a repeated pattern, followed by something that does not match it. */
export interface Recipe {
  readonly name: string;
  readonly make: (size: number) => unknown;
}

/** A reader whose time grows faster than its input. */
interface Growth {
  readonly size: number;
  /** The processor's time for a value of this size, in milliseconds. */
  readonly ms: number;
  /** The time for the same amount of input in sixteen pieces. */
  readonly inPiecesMs: number;
}

const units = [
  ...[
    " ",
    "\t",
    "\n",
    "\r\n",
    "\u00a0",
    "\u0000",
    "0",
    "1",
    "a",
    "Z",
    "_",
    "/",
    "-",
    ".",
    ",",
    ":",
    ";",
    "@",
    "=",
    "#",
    "%",
    "&",
    "*",
    "!",
    "|",
  ],
  ...[
    "[",
    "]",
    "{",
    "(",
    "<",
    '"',
    "'",
    "\\",
    "?",
    "[]",
    "{}",
    "- ",
    "? ",
    ": ",
    "&a ",
    "*a ",
    "!a ",
    "[a: ",
    "{a: ",
    "k: v\n",
    "- a\n",
    "# a\n",
  ],
  ...["0-", "a.", "./", "//", ":v", "a@", "ac ", "power ", "On", "0x", "1e", "é", "\u{1f4a5}", "%2e", "${", "{{"],
];
const starts = ["", "", "a", "/", "a: ", '"', "-----BEGIN CERTIFICATE REQUEST-----"];
const ends = ["", "x", "!", "\n", "/x", "0"];

/** A text, or where `lists` a list or a nesting too. */
export function createRecipe(dice: Dice, lists: boolean): Recipe {
  const unit = pick(units, dice);
  const how = lists ? dice(8) : 7;
  const others = [
    ["a list of texts", (length: number) => Array(length).fill(unit)],
    ["a list of links", (length: number) => Array(length).fill({ "@odata.id": "/x", name: "x" })],
    ["an object of many keys", (length: number) => Object.fromEntries(Array.from({ length }, (_, key) => [`k${key}`, unit]))],
    ["lists in lists", nested],
  ] as const;
  const other = others[how];
  // An entry weighs as much as some characters.
  if (other) return { name: other[0], make: (size) => other[1](Math.ceil(size / 8)) };
  const [start, end] = [pick(starts, dice), pick(ends, dice)];
  const name = `${JSON.stringify(start)}, ${JSON.stringify(unit)} again and again, ${JSON.stringify(end)}`;
  return { name, make: (size) => start + unit.repeat(Math.ceil(size / unit.length)) + end };
}

function nested(depth: number): unknown {
  let value: unknown = [];
  for (let level = 1; level < depth; level += 1) value = [value];
  return value;
}

/** Largest hostile value tried. What grows with the square of its input shows long before. */
const largest = 2 ** 18;
/** Shorter times are harmless, however they grow. */
const harmlessMs = 50;
/** Into how many pieces a value is cut for comparison. */
const pieces = 16;
/** How much longer the whole may take than its pieces: a square takes sixteen times as long; memory, caches and a busy machine add less. */
const tolerance = 4;

/** Returns the milliseconds of work so far. */
export type Meter = () => number;

function cpuMs(): number {
  const { system, user } = process.threadCpuUsage();
  return (system + user) / 1000;
}

/**
 * How a reader's time grows where it grows faster than its input; `undefined` where it does not, or never gets long. A hostile value is compared
 * with as much in pieces, within one run, by the processor's time of this thread and the best of several tries, so that neither a slow nor a
 * busy machine changes the answer. Goes up in small steps: of the worst kind, a much larger value would never end.
 */
export async function growth(read: Read, recipe: Recipe, meter: Meter = cpuMs): Promise<Growth | undefined> {
  for (let size = 16; size < largest * 1.25; size = Math.ceil(size * 1.25)) {
    const whole = recipe.make(size);
    if ((await cost(read, whole, 1, meter)) < harmlessMs) continue;
    const piece = recipe.make(Math.ceil(size / pieces));
    const found = { size, ms: Number.POSITIVE_INFINITY, inPiecesMs: Number.POSITIVE_INFINITY };
    for (let tries = 5; tries > 0; tries -= 1) {
      found.ms = Math.min(found.ms, await cost(read, whole, 1, meter));
      if (found.ms < harmlessMs) break;
      found.inPiecesMs = Math.min(found.inPiecesMs, await cost(read, piece, pieces, meter));
      if (found.ms <= tolerance * found.inPiecesMs) return undefined;
    }
    // Otherwise a garbage collection or a busy host caused the slow reading, and this size shows nothing.
    if (found.ms >= harmlessMs) return found;
  }
  return undefined;
}

/** The time for reading the same so many times: some machines tell it in steps of several milliseconds. */
async function cost(read: Read, hostile: unknown, times: number, meter: Meter): Promise<number> {
  const before = meter();
  for (let left = times; left > 0; left -= 1) {
    try {
      await read(hostile);
    } catch {
      // Another test checks which errors it may throw.
    }
  }
  return meter() - before;
}
