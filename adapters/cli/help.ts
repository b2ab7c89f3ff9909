import type { Command, CommanderError } from "commander";
import { exitCodes, Failure } from "./failure.ts";
import { optionsOf } from "./global-options.ts";

/** The commands in `--help`. With them it fills a screen of 80 by 24, so a new one must replace another. */
const everyday: Readonly<Record<string, string>> = {
  demo: "try Lightsout on simulated machines",
  "test-bmc": "test one BMC by power-cycling its machine; needs no setup",
  init: "write a first lightsout.yaml, and test its connections",
  serve: "run Lightsout",
  trust: "choose whether Lightsout observes, asks or acts automatically",
  drill: "test a machine's recovery",
  approve: "approve or decline a run that is waiting for you",
  status: "show open problems, running work and what is protected",
  machines: "list the machines",
  why: "explain what happened to a machine",
  power: "power machines on or off, or power-cycle them",
  capacity: "show GPU use, and which machines are asleep or awake and why",
  wake: "wake sleeping machines (see also: sleep, scale)",
  upgrade: "upgrade Talos",
  functions: "list, create, pause or resume functions",
  hold: "keep Lightsout from acting on some machines (undo: release)",
  freeze: "stop all changes to all machines now (undo: unfreeze)",
};

/** Chooses between the short and the full help. No command is marked as hidden, so completion and suggestions still offer all. */
export function setProgramHelp(program: Command, { all }: { readonly all: boolean }): void {
  if (all) {
    const codes = Object.values(exitCodes).map(({ code, meaning }) => `  ${code}  ${meaning}`);
    program.addHelpText("after", `\nExit codes:\n${codes.join("\n")}`);
    return;
  }
  program.helpInformation = (): string =>
    [
      `Usage: ${program.name()} ${program.usage()}`,
      program.description(),
      "",
      "Everyday commands:",
      ...Object.entries(everyday).map(([name, summary]) => `  ${name.padEnd(10)}${summary}`),
      "",
      "One command: lightsout <command> --help. All commands: lightsout help --all",
    ].join("\n");
}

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
  const parts = command.commands.flatMap((part) => helpOf(part, `${name} `));
  // A group with options, such as `report`, is also a command of its own.
  if (parts.length > 0 && command.options.length === 0) return parts;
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
    ...parts,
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
  "power-cycle": "power cycle",
  "power-off": "power off",
  "power-on": "power on",
  poweroff: "power off",
  cycle: "power cycle",
  drain: "power off or sleep --drain, which drain a machine first, or kubectl drain",
  cordon: "hold, or kubectl cordon",
  uncordon: "release, or kubectl uncordon",
  update: "upgrade",
  holds: "machines",
};

/** The options of other programs, each with ours for the same purpose. */
const meantOptions: readonly (readonly [RegExp, string])[] = [
  [/^--dry-?run\b/, "--plan"],
  [/^(-o|--output\b|--format\b)/, "--json"],
  [/^(-w|-f|--watch|--follow)$/, "--wait"],
  [/^-y$/, "--yes"],
  [/^--version=/, "--to"],
];

/** Commands that people expect, for tasks that are done in another way. */
const manualTasks: readonly (readonly [RegExp, string])[] = [
  [/^token (revoke|remove|delete|rm)$/, "Delete the token from http.tokens in the configuration, and check with: lightsout token list"],
  [/^service (start|stop|restart|status)$/, "Use systemctl, as in: sudo systemctl status lightsout"],
  [/^service (uninstall|remove)$/, 'Follow "Remove Lightsout" in docs/getting-started/install.md, so that no machine stays asleep'],
];

const pathOf = (command: Command): string => (command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name());

function suggestionFor(command: Command, kind: string, word: string): string | undefined {
  if (kind === "option") {
    const [, flag] = meantOptions.find(([pattern]) => pattern.test(word)) ?? [];
    return optionsOf(command).some(({ long }) => long === flag) ? flag : undefined;
  }
  if (!command.parent) return Object.hasOwn(meant, word) ? meant[word] : undefined;
  return helpOf(command)
    .map(({ usage }) => usage)
    .join(" or ");
}

/** Adds what the user has probably meant to an error of Commander, which has the unknown word only in its message. */
export function usageFailure(command: Command, error: CommanderError): Failure {
  const typed = (command.parent?.parent ?? command.parent ?? command).args.slice(0, 2).join(" ");
  const [, steps] = manualTasks.find(([pattern]) => pattern.test(typed)) ?? [];
  if (steps) return new Failure("usage", `unknown command '${typed}'`, { hint: steps });
  const message = error.code === "commander.help" ? "no command was given" : error.message.replace(/^error: /, "");
  const [said, kind, word = ""] = /^unknown (command|option) '([^']*)'/.exec(message) ?? [];
  const suggestion = kind && suggestionFor(command, kind, word);
  return new Failure("usage", suggestion ? `${said}\n(Did you mean ${suggestion}?)` : message, { hint: `See: ${pathOf(command)} --help` });
}
