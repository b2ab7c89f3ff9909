import type { Message } from "./port.ts";

/** All that a message says, as plain text. */
export const bodyOf = ({ lines, text }: Message): string => [text, ...lines].join("\n");

/** The line above a message: which site speaks, and how pressing it is. */
export const titleOf = (site: string, { over, severity }: Message): string =>
  `${over ? "✅" : { urgent: "🚨", normal: "⚠️", news: "ℹ️" }[severity]} ${site}`;

/** Shortens a text to `most` characters. */
export const cut = (text: string, most: number): string => (text.length > most ? `${text.slice(0, most - 1)}…` : text).toWellFormed();
