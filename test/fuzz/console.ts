import { Readable } from "node:stream";
import { createScreenFilter } from "#adapters/cli/screen-filter.ts";
import { messagesIn, unpacked } from "#adapters/power/amt/console.ts";
import { decodeSol } from "#adapters/power/ipmi/commands/sol.ts";
import { type Dice, mutateBytes } from "./mutate.ts";
import { pick } from "./sample.ts";

const sequences = [
  ...["\x1b]52;c;cm0=\x07", "\x1b]0;title\x1b\\", "\x1bP$qm\x1b\\", "\x1b[6n", "\x1b[21t", "\x1b[?1000h", "\x1b[3J", "\x1b[999999L"],
  ...["\x1b[1;37m", "\x1b[2J", "\x1b[?25l", "\x1b7", "\x1b", "\x1b[", "\u009b", "\u202e", "\x05", "]", "[", "6n", "é┌", "\r\n"],
];
/** What may reach a terminal, written without the filter's own expressions. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is looked for
const drawing = /\x1b(?:\[(?![\d;]*\d{4}|0*3J)[\d;]*[A-HJ-MPSTXdfmrsu@]|\[\?(?:7|25)[hl]|[78DEM])|[\b\t\n\r]/g;

/** The bytes in pieces of any size, as a network delivers them. */
function pieces(bytes: Buffer, dice: Dice): Buffer[] {
  const all: Buffer[] = [];
  for (let at = 0, size = 0; at < bytes.length; at += size) {
    size = 1 + dice(24);
    all.push(bytes.subarray(at, at + size));
  }
  return all;
}

/** Sends a mutated console through the readers of IPMI and AMT, and through the filter of the terminal. */
export async function fuzzConsole(dice: Dice): Promise<void> {
  const printed = mutateBytes(Buffer.from(Array.from({ length: 12 }, () => pick(sequences, dice)).join("")), dice);
  const shown = pieces(printed, dice).map(createScreenFilter("screen")).join("");
  if (/[\p{Cc}\p{Bidi_Control}]/u.test(shown.replace(drawing, ""))) throw new Error(`a terminal got ${JSON.stringify(shown)}`);
  decodeSol(printed.subarray(dice(printed.length + 1)));

  const start = [0x11, ...Buffer.alloc(12)];
  const challenge = [0x14, 1, 0, 0, 4, 4, 0, 0, 0, 1, 0x72, 1, 0x6e];
  const output = [0x2a, ...Buffer.alloc(7), printed.length, 0, ...printed];
  const sent = mutateBytes(Buffer.from([...start, ...challenge, ...output, 0x23, ...Buffer.alloc(7)]), dice);
  const messages: Buffer[] = [];
  try {
    for await (const message of messagesIn(Readable.from(pieces(sent, dice)))) messages.push(message);
  } catch (error) {
    if (!String(error).startsWith("Error: AMT ")) throw new Error(`${sent.toString("hex")}: ${String(error)}`, { cause: error });
  }
  for (const message of messages) unpacked(message.subarray(9));
  const read = Buffer.concat(messages);
  if (!read.equals(sent.subarray(0, read.length))) throw new Error(`bytes of ${sent.toString("hex")} were lost or doubled`);
}
