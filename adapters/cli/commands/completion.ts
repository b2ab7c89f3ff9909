import { Argument, type Command, type Option } from "commander";
import type { CapacityView } from "#adapters/operator/port.ts";
import { asIs } from "../layout.ts";
import { readInventory } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { trustLevels } from "./trust.ts";

/** Each script asks `lightsout complete` for the words that fit, and completes file names if there are none. */
const scripts = {
  bash: `_lightsout() { local IFS=$'\\n'; COMPREPLY=($(lightsout complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)); }
complete -o default -F _lightsout lightsout`,
  zsh: `(( $+functions[compdef] )) || { autoload -Uz compinit && compinit; }
_lightsout() { compadd -- \${(f)"$(lightsout complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)"} || _files; }
compdef _lightsout lightsout`,
  fish: `function __lightsout
  set -l last (commandline -ct)
  lightsout complete -- (commandline -opc)[2..] "$last" 2>/dev/null | string match -r '.+'; or __fish_complete_path "$last"
end
complete -c lightsout -f -a '(__lightsout)'`,
};

const howToLoad =
  "your shell; load the script with `source <(lightsout completion bash)`, in fish with `lightsout completion fish | source`";

/** `completion`: lets a shell complete commands, options and the names of machines, pools and racks. */
export function completionCommands(program: Command, shell: Shell): void {
  program
    .command("completion")
    .description("print a script with which your shell completes commands and the names of machines")
    .addArgument(new Argument("<shell>", howToLoad).choices(Object.keys(scripts)))
    .action(
      shell.action(async (name: keyof typeof scripts) => {
        shell.show({ script: scripts[name] }, () => asIs(scripts[name]));
        return "ok";
      }),
    );
  program
    .command("complete", { hidden: true })
    .argument("[words...]")
    .action(
      shell.action(async (typed: readonly string[]) => {
        // Bash splits `--pool=g` into three words. Zsh and fish pass it as one, and replace all of it.
        const [start = "", option = ""] = /^(--[\w-]+)=/.exec(typed.at(-1) ?? "") ?? [];
        const words = rejoin(start ? [...typed.slice(0, -1), option, typed.at(-1)?.slice(start.length) ?? ""] : typed);
        if (words.slice(0, -2).includes("--site")) program.setOptionValue("site", words[words.indexOf("--site") + 1]);
        const last = words.at(-1) ?? "";
        const all = await candidates(program, words.slice(0, -1), last, shell);
        const fitting = all.flatMap((word) => (word.startsWith(last) ? start + word : []));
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
  const found = argument ? (argument.argChoices ?? (await names(argument.name(), shell))) : [];
  // The level of `trust` follows any number of machines, so it is not an argument of its own.
  return command.name() === "trust" && before.at(-1) !== "trust" ? [...trustLevels, ...found] : found;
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
