import { randomUUID } from "node:crypto";
import { styleText } from "node:util";
import { formatIsoTimes, harmless, harmlessJson, humanDuration } from "#plain";

type Style = "red" | "green" | "yellow" | "cyan" | "dim" | "bold";

// Replaces the escape character in our own colours until they are printed. It is random, so that a device cannot send colours of its own.
const ownEscape = `~${randomUUID()}`;
const ownStyles = new RegExp(`${ownEscape}(\\[\\d+m)`, "g");

/** Coloured text, for `printable`; plain if the terminal or `NO_COLOR` requires that. */
export const paint = (style: Style, text: string): string =>
  styleText(style, "\n")
    .replaceAll("\u001b", ownEscape)
    .replace("\n", () => text);

/** A line that is safe to print: of all control characters only the colours of `paint` are left. */
export const printable = (line: string, { coloured }: { coloured: boolean }): string =>
  harmless(line).replace(ownStyles, coloured ? "\u001b$1" : "");

/** Cuts a line to `most` characters, and says how many are not shown. */
export function shortened(line: string, most: number): string {
  const plain = line.length > most ? line.replace(ownStyles, "") : "";
  return plain.length > most ? `${plain.slice(0, most).toWellFormed()}… (${plain.length - most} more characters)` : line;
}

/** The lines of a value as JSON. */
export const jsonLines = (value: unknown): string[] => harmlessJson(JSON.stringify(value, null, 2) ?? "null").split("\n");

/** How many columns a line takes. */
export const widthOf = (line: string): number => line.replace(ownStyles, "").length;

const two = (number: number): string => String(number).padStart(2, "0");

/** The local date, such as `2027-06-30`. */
export function dayText(at: number): string {
  const date = new Date(at);
  return `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())}`;
}

/** The local time of day, with the date if it is not the day of `now`. */
export function timeText(at: number, now: number | undefined): string {
  const time = new Date(at).toTimeString().slice(0, 8);
  return now !== undefined && dayText(at) === dayText(now) ? time : `${dayText(at)} ${time}`;
}

/** The text with local times in place of those in ISO 8601. */
export const localTimes = (text: string, now: number | undefined): string => formatIsoTimes(text, (at) => timeText(at, now));

/** The text with only the beginning of each SHA-256, such as a schematic. */
export const shortHashes = (text: string): string => text.replace(/\b([0-9a-f]{8})[0-9a-f]{56}\b/g, "$1…");

/** How long it is from one time in ISO 8601 to another; at least a second. */
export const between = (from: string, to: string): string => humanDuration(Math.max(1000, Date.parse(to) - Date.parse(from)));
