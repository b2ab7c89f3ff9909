import type { Button, Message } from "./port.ts";

/** All that a message says, as plain text. */
export const bodyOf = ({ lines, text }: Message): string => [text, ...lines].join("\n");

/** The line above a message: its severity and its site. */
export const titleOf = (site: string, { over, severity }: Message): string =>
  `${over ? "✅" : { urgent: "🚨", normal: "⚠️", news: "ℹ️" }[severity]} ${site}`;

/**
 * Divides a message's buttons and its page into buttons, and links for its text. Services refuse a whole message if one button leads to a
 * host without a domain.
 */
export function buttonsAndLinks(message: Message): { buttons: Button[]; links: string[] } {
  const fits = (url: string) => url.length <= 512 && URL.parse(url)?.hostname.includes(".");
  const urlsOf = (all: readonly Button[]) => all.flatMap((button) => (button.does === "open" ? [button.url] : []));
  const buttons = message.buttons.filter((button) => button.does !== "open" || fits(button.url));
  const wanted = new Set(urlsOf(message.buttons).concat(message.url ?? []));
  return { buttons, links: [...wanted.difference(new Set(urlsOf(buttons)))] };
}

/** The severities in the words of services that page. */
export const alertSeverities = { urgent: "critical", normal: "warning", news: "info" } as const;
