import { Argument, type Command, type Option } from "commander";
import type { CapacityView } from "#adapters/operator/port.ts";
import { readInventory } from "../scope.ts";
import type { Shell } from "../shell.ts";

/** What each shell needs to ask `lightsout complete` for the words that fit. */
const scripts = {
  bash: `_lightsout() { local IFS=$'\\n'; COMPREPLY=($(lightsout complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)); }
complete -o default -F _lightsout lightsout`,
  zsh: `_lightsout() { compadd -- \${(f)"$(lightsout complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)"}; }
compdef _lightsout lightsout`,
  fish: `complete -c lightsout -f -a '(lightsout complete -- (commandline -opc)[2..] (commandline -ct) 2>/dev/null)'`,
};

/** `completion`: lets a shell complete commands, options and the names of machines, pools and racks. */
export function completionCommands(program: Command, shell: Shell): void {
  program
    .command("completion")
    .description("print a script with which your shell completes commands and the names of machines: source <(lightsout completion bash)")
    .addArgument(new Argument("<shell>", "your shell").choices(Object.keys(scripts)))
    .action(
      shell.action(async (name: keyof typeof scripts) => {
        shell.show({ script: scripts[name] }, () => scripts[name].split("\n"));
        return "ok";
      }),
    );
  program
    .command("complete", { hidden: true })
    .argument("[words...]")
    .action(
      shell.action(async (typed: readonly string[]) => {
        const words = rejoin(typed);
        if (words.slice(0, -2).includes("--site")) program.setOptionValue("site", words[words.indexOf("--site") + 1]);
        const last = words.at(-1) ?? "";
        const fitting = (await candidates(program, words.slice(0, -1), last, shell)).filter((word) => word.startsWith(last));
        shell.show({ words: fitting }, () => fitting);
        return "ok";
      }),
    );
}

/** Bash splits words at `=` and `:`. This turns `--pool = gpu` into `--pool gpu`, and joins the parts of a URL. */
const rejoin = (words: readonly string[]): string[] =>
  words
    .join("\n")
    .replace(/\n=(\n|$)/g, "\n")
    .replaceAll("\n:\n", ":")
    .split("\n");

/** The words that can follow `before`. `last` is the beginning of the next one. */
async function candidates(program: Command, before: readonly string[], last: string, shell: Shell): Promise<readonly string[]> {
  let command = program;
  let expects: Option | undefined;
  let given = 0;
  for (const word of before) {
    const part = command.commands.find((one) => one.name() === word);
    if (!part && !expects) command = listOf(command) ?? command;
    const option = expects ? undefined : optionsOf(command).find(({ long, short }) => word === long || word === short);
    if (expects || word.startsWith("-")) expects = option && !option.isBoolean() ? option : undefined;
    else if (part && given === 0) command = part;
    else given += 1;
  }
  if (expects) return expects.argChoices ?? names(expects.flags, shell);
  const list = listOf(command);
  if (last.startsWith("-")) return optionsOf(list ?? command).flatMap(({ hidden, long }) => (hidden || !long ? [] : long));
  if (command.commands.length > 0) {
    const parts = command.createHelp().visibleCommands(command);
    return [...parts.map((one) => one.name()), ...(list ? await names(list.registeredArguments[0]?.name() ?? "", shell) : [])];
  }
  // `hold pool …` means `hold --pool …`.
  const group = given === 1 ? before.at(-1) : undefined;
  if (group === "pool" || group === "rack") return names(group, shell);
  const all = command.registeredArguments;
  const argument = all[given] ?? (all.at(-1)?.variadic ? all.at(-1) : undefined);
  return argument ? (argument.argChoices ?? names(argument.name(), shell)) : [];
}

/** `gpus gpu-01` means `gpus list gpu-01`. */
const listOf = (command: Command): Command | undefined => command.commands.find((one) => one.name() === "list");

const optionsOf = (command: Command): readonly Option[] => [...command.options, ...(command.parent ? optionsOf(command.parent) : [])];

/** Returns the names that an option or an argument accepts. Returns none if the server does not answer. */
async function names(what: string, shell: Shell): Promise<readonly string[]> {
  if (what === "cause") {
    const view = await shell.client.get<CapacityView>("/v1/capacity").catch(() => undefined);
    return view?.causes.flatMap(({ cause, state }) => (state === "stopped" ? cause : [])) ?? [];
  }
  const kinds = (["machine", "pool", "rack"] as const).filter((kind) => what.includes(kind));
  if (kinds.length === 0) return [];
  const machines = await readInventory(shell).catch(() => []);
  const found = machines.flatMap(({ name, pool, rack }) => kinds.flatMap((kind) => ({ machine: name, pool, rack })[kind] ?? []));
  return [...new Set(found)];
}
