import { type Button, type MenuItem, type Message, menuItems } from "../port.ts";
import { bodyOf, buttonsAndLinks, titleOf } from "../text.ts";

/** A text without markup. Telegram would turn `@name` into a mention and `/freeze` into a link that sends it, but not inside code. */
export const plain = (text: string) => ({
  text: text.toWellFormed(),
  entities: [...text.matchAll(/(?<!\w)@\w+|(?<![\w/#])\/\w+/g)].map((found) => ({
    type: "code" as const,
    offset: found.index,
    length: found[0].length,
  })),
  link_preview_options: { is_disabled: true },
});

const keyOf = (button: Button) =>
  button.does === "open" ? { text: button.label, url: button.url } : { text: button.label, callback_data: button.nonce };

/** What `sendMessage` and `editMessageText` both get. */
export function contentOf(site: string, message: Message) {
  const { buttons, links } = buttonsAndLinks(message);
  // A phone cuts the labels of more than two buttons in a row.
  const rows = Map.groupBy(buttons.map(keyOf), (_, index) => Math.floor(index / 2));
  return {
    ...plain([titleOf(site, message), bodyOf(message), ...links].join("\n")),
    reply_markup: { inline_keyboard: [...rows.values()] },
  };
}

/** The bot's menu. */
export const menu = (own: readonly MenuItem[] = []) =>
  menuItems(own, 100).map(({ does, name, takes }) => ({
    command: name.replaceAll("-", "_"),
    description: takes ? `${does}: ${takes}` : does,
  }));
