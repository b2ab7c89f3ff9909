import { cut } from "#events";
import type { Button, Message } from "../port.ts";
import { bodyOf, buttonsAndLinks, titleOf } from "../text.ts";

const escaped = (text: string) => text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");

/** A text from Slack as the person has typed it. */
export const unescaped = (text: string): string => text.replaceAll("&lt;", "<").replaceAll("&gt;", ">").replaceAll("&amp;", "&");

const literal = (text: string) => ({ type: "text" as const, text: text.toWellFormed() });

const buttonOf = (button: Button, index: number) => ({
  type: "button" as const,
  action_id: `${button.does}-${index}`,
  text: { type: "plain_text" as const, text: cut(button.label, 75) },
  ...(button.does === "open" ? { url: button.url } : { value: button.nonce }),
  ...(button.does === "approve" && { style: "primary" as const }),
  ...(button.does === "refuse" && { style: "danger" as const }),
});

/** What a new message and an edit both contain. Slack reads no markup in rich text; `text` is for the phone's notification. */
export function contentOf(site: string, message: Message) {
  const { buttons, links } = buttonsAndLinks(message);
  const title = titleOf(site, message);
  const elements = [
    { ...literal(title), style: { bold: true } },
    literal(`\n${bodyOf(message)}`),
    ...links.flatMap((url) => [literal("\n"), { type: "link" as const, url }]),
  ];
  const body = { type: "rich_text" as const, elements: [{ type: "rich_text_section" as const, elements }] };
  const actions = buttons.length > 0 ? [{ type: "actions" as const, elements: buttons.map(buttonOf) }] : [];
  return { text: escaped(cut(`${title}: ${message.text}`, 500)), parse: "none" as const, blocks: [body, ...actions] };
}

/** A reply that only the sender sees. */
export const replyOf = (text: string) => ({ response_type: "ephemeral", replace_original: false, mrkdwn: false, text: escaped(text) });
