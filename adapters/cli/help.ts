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
