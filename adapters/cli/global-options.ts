// Commander takes the global options out of the whole command line before a command sees it. These checks keep that from changing
// what the command does.
import type { Command, Option } from "commander";
import { Failure } from "./failure.ts";

/** The command's own options, and those of its parents. */
export const optionsOf = (command: Command): Option[] => [...command.options, ...(command.parent ? optionsOf(command.parent) : [])];

function findOption(command: Command, word = ""): Option | undefined {
  const [flag] = word.split("=");
  // The name of a default subcommand can be left out.
  const ofParts = command.parent ? command.commands.flatMap(({ options }) => options) : [];
  return [...optionsOf(command), ...ofParts].find(({ long, short }) => long === flag || short === flag);
}

/** Refuses an option that is followed by another option instead of its value, and a `--version` that would discard arguments. */
export function checkCommandLine(program: Command, argv: readonly string[]): void {
  let command = program;
  let hasArguments = false;
  let asksVersion = false;
  const words = [...argv];
  for (let word = words.shift(); word !== undefined && word !== "--"; word = words.shift()) {
    const option = findOption(command, word);
    const part: Command | undefined = hasArguments ? undefined : command.commands.find((one) => one.name() === word);
    if (part) command = part;
    else if (!option || !program.options.includes(option)) hasArguments = true;
    asksVersion ||= word === "--version";
    if (option?.required && !word.includes("=")) checkValue(command, option, words.shift());
  }
  if (asksVersion) checkVersion(command, hasArguments || words.length > 0);
}

function checkValue(command: Command, { flags, long }: Option, value: string | undefined): void {
  const next = value === "--help" ? value : findOption(command, value)?.long;
  if (next) throw new Failure("usage", `${long} needs a value, but is followed by ${next}`, { hint: `Usage: ${flags}` });
}

function checkVersion(command: Command, hasArguments: boolean): void {
  const target = command.options.find(({ flags }) => flags.endsWith("<version>"));
  if (!hasArguments && !target) return;
  throw new Failure("usage", "--version only prints the version of Lightsout, so the command was not run", {
    hint: target ? `To choose a version, use ${target.flags}` : "Remove --version, or run: lightsout --version",
  });
}

/** Refuses an empty value, which usually comes from a shell variable that is not set. */
export function refuseEmptyValues(command: Command): void {
  const empty = optionsOf(command).find((option) => command.optsWithGlobals()[option.attributeName()] === "");
  if (empty) throw new Failure("usage", `${empty.long} needs a value, but it is empty`, { hint: `Usage: ${empty.flags}` });
}

/**
 * The warnings for a command that has used no server, such as `init --site home`. These are no errors, because a wrapper script may
 * pass the same options to every command.
 */
export const unusedOptionWarnings = (program: Command): string[] =>
  program.options
    .filter((option) => option.required && program.getOptionValue(option.attributeName()) !== undefined)
    .map(({ long }) => `Warning: ${long} was ignored. It applies only to commands that connect to a Lightsout server`);
