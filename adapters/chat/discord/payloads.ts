import { cut } from "#events";
import { type Button, type MenuItem, type Message, menuItems } from "../port.ts";
import { bodyOf, buttonsAndLinks, titleOf } from "../text.ts";

const component = { row: 1, button: 2 } as const;
const option = { subcommand: 1, text: 3 } as const;
const context = { server: 0, direct: 1 } as const;
const styles = { approve: 3, refuse: 4, hold: 2, freeze: 2, acknowledge: 1, "cold-start": 3, open: 5 } as const;

/** The flags of a message. */
export const flags = { onlyForSender: 64, silent: 4096 } as const;

/** A text without markup or mentions. Escaping can make it too long for a message; an embed takes twice as much. */
export function plain(text: string, links: readonly string[] = []) {
  const escaped = text.toWellFormed().replace(/[\\*_~`|<[\]]|(?<=^ *)[#>-]|:(?=\/\/)/gm, "\\$&");
  const all = [escaped, ...links.map((url) => `<${url}>`)].join("\n");
  const fits = all.length <= 2000;
  return { content: fits ? all : "", embeds: fits ? [] : [{ description: all }], allowed_mentions: { parse: [] } };
}

const buttonOf = (button: Button) => ({
  type: component.button,
  label: cut(button.label, 80),
  ...(button.does === "open" ? { style: styles.open, url: button.url } : { style: styles[button.does], custom_id: button.nonce }),
});

/** What a new message and an edit both contain. */
export function contentOf(site: string, message: Message) {
  const { buttons, links } = buttonsAndLinks(message);
  const components = buttons.length > 0 ? [{ type: component.row, components: buttons.map(buttonOf) }] : [];
  return { ...plain(`${titleOf(site, message)}\n${bodyOf(message)}`, links), components };
}

/** `/lightsout`, with a subcommand for each command. */
export const slashCommand = (own: readonly MenuItem[] = []) => ({
  name: "lightsout",
  description: "Send a command to Lightsout",
  contexts: [context.server, context.direct],
  options: menuItems(own, 25).map(({ does, name, takes }) => ({
    type: option.subcommand,
    name,
    description: does,
    options: takes
      ? [
          {
            type: option.text,
            name: /\w{1,32}/.exec(takes.toLowerCase())?.[0] ?? "text",
            description: takes.slice(0, 100),
            required: takes.startsWith("<"),
          },
        ]
      : [],
  })),
});
