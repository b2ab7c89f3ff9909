import { normaliseMac } from "./address.ts";

// What editors, browsers and spreadsheets do to a value, in YAML and in CSV alike.

/** Removes the invisible characters that come with copied text, and makes every space a plain one. Joiners in other scripts stay. */
export function visible(text: string): string {
  if (!/\P{ASCII}/u.test(text)) return text;
  return text
    .replace(/[\u00ad\u200b\u200e\u200f\u202a-\u202e\u2060\u2066-\u2069\ufeff]|(?<!\P{ASCII})(\u200c|\u200d)/gu, "")
    .replace(/[\u00a0\u2007\u2009\u202f]/g, " ");
}

/** Removes the curly quotes that a word processor has made of straight ones. */
export const unquoted = (text: string): string => /^[“”„‘’‚«]([^“”]*)[”“’‘»]$/.exec(text)?.[1] ?? text;

/** Whether a spreadsheet may have taken a serial for a number: digits or leading zeros may be lost then. */
export const isSheetNumber = (text: string): boolean => /^(\d[.,]\d+e[+-]?\d+|\de\+\d+|\d+[.,]00?|\d{1,3}(,\d{3})+)$/i.test(text);

export const changedToNumber = "was changed to a number by a spreadsheet";

/** Whether a key of a machine is its serial or that of its disk. */
export const isSerialKey = (key: string): boolean => key === "serial" || key === "talos.disk.serial";

/** Whether a text is a list such as `['Rack East', 'ups']`, whose quotes say where each item ends. */
export const isQuotedList = (text: string): boolean => /^\[( *["'][^"']*["'] *[,\]])+$/.test(text);

/** The parts of a list in one text, without the brackets and quotes with which scripts and databases print a list. */
function partsOf(text: string): string[] {
  const inner = /^\[(.*)\]$|^\{(.*)\}$/s.exec(text);
  const parts = (inner ? (inner[1] ?? inner[2] ?? "").replace(/["']/g, "") : text).split(/[,;\r\n]/);
  return parts.map((part) => part.trim()).filter((part) => part !== "");
}

/** The items of a list in one text, with spaces, commas or semicolons between them. */
export const wordItems = (text: string): string[] => partsOf(text).flatMap((part) => part.split(/\s+/));

/** As `wordItems`, but a MAC address may have spaces between its digits. */
export const macItems = (text: string): string[] =>
  partsOf(text).flatMap((part) => (part.includes(" ") && normaliseMac(part) ? part : part.split(/\s+/)));

/**
 * As `wordItems`, for names that may have spaces. Where commas or semicolons separate the items, a space does so only before a word such as
 * `pdu:a`, or in `tor-1 pdu-a`. A number or a single letter after a name belongs to it, as in `switch:Core 1`,
 * unless the name has its number: `tor-1 a`.
 */
export function nameItems(text: string): string[] {
  const parts = partsOf(text);
  if (isQuotedList(text)) return parts;
  const isSuffix = (word: string) => /^(\d+|[a-z])$/i.test(word);
  return parts.flatMap((part) => {
    const items: string[][] = [];
    for (const word of part.split(/\s+/)) {
      const last = items.at(-1);
      const isOwnName = word.includes(":") || [word, last?.[0] ?? ""].every((one) => /^[^:]+-[^:]+$/.test(one));
      const continues =
        !isOwnName && (parts.length > 1 || (isSuffix(word) && !isSuffix(last?.[0] ?? "") && !/\d$/.test(last?.at(-1) ?? "")));
      if (last && continues) last.push(word);
      else items.push([word]);
    }
    return items.map((words) => words.join(" "));
  });
}
