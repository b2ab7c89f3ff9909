import { Argument, type Command, Option } from "commander";
import type { CapacityView } from "#adapters/operator/port.ts";
import { harmless, shellWord } from "#plain";
import { asIs } from "../layout.ts";
import { readInventory } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { insertedByBash, readWords, staysInFish } from "../typed-line.ts";
import { trustLevels } from "./trust.ts";

/** Each script gives `lightsout complete` the line as it is typed, and completes file names if no word fits. */
const scripts = {
  bash: `_lightsout() {
  local line=\${COMP_LINE:0:COMP_POINT} word
  COMPREPLY=()
  while IFS= read -r word; do COMPREPLY+=("$word"); done < <(
    lightsout complete --shell bash -- "\${line:-\${COMP_WORDS[*]:0:COMP_CWORD+1}}" "\${2-\${COMP_WORDS[COMP_CWORD]}}" 2>/dev/null
  )
}
complete -o default -F _lightsout lightsout`,
  zsh: `(( $+functions[compdef] )) || { autoload -Uz compinit && compinit; }
_lightsout() { compadd -- \${(f)"$(lightsout complete --shell zsh -- "\${words[1,CURRENT]}" 2>/dev/null)"} || _files; }
compdef _lightsout lightsout`,
  fish: `function __lightsout
  set -l last (commandline -ct)
  lightsout complete --shell fish -- (commandline -cp | string collect) 2>/dev/null | string match -r '.+'; or __fish_complete_path "$last"
end
complete -c lightsout -f -a '(__lightsout)'`,
};

const howToLoad =
  "your shell; load the script with `source <(lightsout completion bash)`, in fish with `lightsout completion fish | source`";

/** `completion`: lets a shell complete commands, options and the names of machines, pools and racks. */
export function completionCommands(program: Command, shell: Shell): void {
  program
    .command("completion")
    .description("print a shell completion script for commands and machine names")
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
    .addOption(
      new Option("--shell <shell>", "treat the arguments as this shell's command line and, for bash, the word to replace").choices(
        Object.keys(scripts),
      ),
    )
    .action(
      shell.action(async (given: readonly string[], { shell: name }: { readonly shell?: keyof typeof scripts }) => {
        const [line = "", replaced = ""] = given;
        const typed = name ? argumentsOf(readWords(line, name === "fish" ? "fish" : "posix")) : rejoin(given);
        const words = await fitting(program, typed, shell);
        const texts = words.flatMap((word) => {
          // A saved script of an earlier release names no shell, and in bash it inserts what it gets.
          if (name === undefined) return shellWord(word);
          if (name === "bash") return insertedByBash(word, line, replaced) ?? [];
          return name === "zsh" || staysInFish(word, line) ? word : [];
        });
        shell.show({ words }, () => texts.flatMap(asIs));
        return "ok";
      }),
    );
}

/** The words after the program's name, which variables may precede. */
const argumentsOf = (words: readonly string[]): string[] => words.slice(words.findIndex((word) => !/^\w+=/.test(word)) + 1);

/** The words that the last one can become. */
async function fitting(program: Command, typed: readonly string[], shell: Shell): Promise<string[]> {
  const words = typed.flatMap((word) => /^(--[\w-]+)=(.*)/s.exec(word)?.slice(1) ?? word);
  const [start = ""] = /^--[\w-]+=/.exec(typed.at(-1) ?? "") ?? [];
  if (words.slice(0, -2).includes("--site")) program.setOptionValue("site", words[words.indexOf("--site") + 1]);
  const last = words.at(-1) ?? "";
  const all = await candidates(program, words.slice(0, -1), { last, isJoined: start !== "" }, shell);
  // A name with a control character would be printed as another name.
  return all.flatMap((word) => (word.startsWith(last) && harmless(word) === word ? start + word : []));
}

/** Bash splits words at `=` and `:`. This turns `--pool = gpu` into `--pool gpu`, and joins the parts of a URL. */
const rejoin = (words: readonly string[]): string[] =>
  words
    .join("\n")
    .replace(/\n=(\n|$)/g, "\n")
    .replaceAll("\n:\n", ":")
    .split("\n");

/** The words that can follow `before`. `last` is the beginning of the next one, and `isJoined` if it follows an option's `=`. */
async function candidates(
  program: Command,
  before: readonly string[],
  { isJoined, last }: { readonly last: string; readonly isJoined: boolean },
  shell: Shell,
): Promise<readonly string[]> {
  let command = program;
  let expects: Option | undefined;
  let given = 0;
  const words = before.filter((word) => word !== "--");
  const takesOptions = words.length === before.length;
  for (const word of words) {
    const part = command.commands.find((one) => one.name() === word);
    if (!part && !expects) command = listOf(command) ?? command;
    const option = expects ? undefined : optionsOf(command).find(({ long, short }) => word === long || word === short);
    if (expects || word.startsWith("-")) expects = option && !option.isBoolean() ? option : undefined;
    else if (part && given === 0) command = part;
    else given += 1;
  }
  // No name may become an option: a rack can be called `--url=…`.
  if (expects) return expects.argChoices ?? (await names(expects.flags, shell)).filter((name) => isJoined || !name.startsWith("--"));
  const operands = async (what: string) => (await names(what, shell)).filter((name) => !takesOptions || !name.startsWith("-"));
  const list = listOf(command);
  if (takesOptions && last.startsWith("-")) return optionsOf(list ?? command).flatMap(({ hidden, long }) => (hidden || !long ? [] : long));
  if (command.commands.length > 0) {
    const parts = command.createHelp().visibleCommands(command);
    return [...parts.map((one) => one.name()), ...(list ? await operands(list.registeredArguments[0]?.name() ?? "") : [])];
  }
  // `hold pool …` means `hold --pool …`.
  const group = given === 1 ? words.at(-1) : undefined;
  if (group === "pool" || group === "rack") return operands(group);
  const all = command.registeredArguments;
  const argument = all[given] ?? (all.at(-1)?.variadic ? all.at(-1) : undefined);
  if (argument && takesMachineForRun.includes(command.name())) return operands("machine");
  const found = argument ? (argument.argChoices ?? (await operands(argument.name()))) : [];
  // The level of `trust` follows any number of machines, so it is not an argument of its own.
  return command.name() === "trust" && before.at(-1) !== "trust" ? [...trustLevels, ...found] : found;
}

const takesMachineForRun = ["approve", "show", "cancel"];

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
