import type { Command } from "commander";

/** The help of one command. */
export interface CommandHelp {
  /** Without the program's name: `power <action> <machine>`. */
  readonly usage: string;
  readonly description: string;
  /** The command's own options. */
  readonly options: readonly { readonly flags: string; readonly description: string }[];
}

/** The help of a command, or of each of its subcommands. */
export function helpOf(command: Command, before = ""): CommandHelp[] {
  const name = `${before}${command.name()}`;
  if (command.commands.length > 0) return command.commands.flatMap((part) => helpOf(part, `${name} `));
  const given = command.registeredArguments.map((one) => {
    const text = `${one.name()}${one.variadic ? "..." : ""}`;
    return one.required ? `<${text}>` : `[${text}]`;
  });
  return [
    {
      usage: [name, ...given].join(" "),
      description: command.description(),
      options: command.options.filter(({ hidden }) => !hidden).map(({ flags, description }) => ({ flags, description })),
    },
  ];
}

/** What people type for a command that has another name. Going by the letters, `history` would be taken for `restore`. */
const meant: Readonly<Record<string, string>> = {
  history: "runs or audit",
  events: "runs or audit",
  logs: "runs, show or log",
  health: "status or doctor",
  alerts: "attention",
  versions: "machines",
  version: "machines or --version",
  nodes: "machines",
  list: "machines",
  ls: "machines",
  get: "machines",
  describe: "why",
  explain: "why",
  reboot: "power cycle",
  restart: "power cycle",
  shutdown: "power off",
  update: "upgrade",
  holds: "machines",
};

/** The message of a usage error, with the commands that are meant if a known word was given for one. */
export function withSuggestion(message: string): string {
  const [said, word = ""] = /^unknown command '([^']*)'/.exec(message) ?? [];
  return Object.hasOwn(meant, word) ? `${said}\n(Did you mean ${meant[word]}?)` : message;
}
