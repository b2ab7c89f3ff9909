// Commands that a person can run, as data. Only `commandText` turns one into text, so all quoting is here.
import { shellWord } from "../util/text/shell-word.ts";

/** The subcommands of `lightsout` that problems offer. */
// biome-ignore format: one line for each word would fill a screen
export type Verb =
  | "approve" | "attest" | "cancel" | "capacity" | "check" | "config accept" | "config apply" | "config check" | "config diff" | "doctor"
  | "remove" | "replace"
  | "accept" | "log"
  | "baseline accept" | "baseline show"
  | "firmware" | "functions" | "functions pause" | "functions resume" | "reload"
  | "drift" | "drill" | "gpus" | "gpus dismiss" | "gpus release" | "gpus repair" | "gpus report" | "hold" | "identify" | "init"
  | "kubernetes-upgrade" | "machines" | "notify test" | "power cycle" | "power off" | "power on" | "rebuild" | "recover" | "release"
  | "release all" | "release pool" | "release rack" | "repair" | "restart-bmc" | "resume" | "retire" | "revive" | "runs" | "scale retry" | "show" | "sleep" | "snapshot"
  | "bootstrap" | "cold-start" | "install" | "arms" | "disarm"
  | "console" | "report" | "report clear" | "help problem"
  | "status" | "trust" | "unfreeze" | "upgrade" | "wake" | "why" | "why pod";

/** A command of Lightsout's own CLI. */
export interface Action {
  readonly verb: Verb;
  /** The first argument: usually a machine or a run. */
  readonly target?: string;
  /** Further arguments and flags, one word each, not quoted. */
  readonly args?: readonly string[];
}

/** A next step. `text` is a command that was stored as text, such as the `undo` of a pending cleanup. It is shown unchanged. */
export type Command = Action | { readonly words: readonly string[] } | { readonly text: string };

/** A `lightsout` command, such as `lightsout("power cycle", machine, "--hard")`. */
export const lightsout = (verb: Verb, target?: string, ...args: readonly string[]): Action => ({
  verb,
  ...(target !== undefined && { target }),
  ...(args.length > 0 && { args }),
});

/** The command that releases the pods and volumes of a machine that no restart can fix. */
export const fenceCommand = (machine: string): Action => lightsout("power off", machine, "--fence");

/** A command of another program, such as `program("kubectl", "uncordon", node)`. */
export const program = (...words: readonly string[]): Command => ({ words });

/** The command line that applies a manifest of the package, from any folder. The manifest is given by its name or its path. */
export const applyManifest = (manifest: string): string =>
  `lightsout file ${shellWord(manifest.slice(manifest.lastIndexOf("/") + 1))} | kubectl apply -f -`;

/** Whether the command is one of Lightsout's own. */
export const isAction = (command: Command | undefined): command is Action => command !== undefined && "verb" in command;

/** Whether the command is `lightsout <verb> <target>`, with any flags. */
export const isCommand = (command: Command | undefined, verb: Verb, target: string): boolean =>
  isAction(command) && command.verb === verb && command.target === target;

/** A phrase, such as a reason, gets double quotes, as in the manual. */
const argumentText = (word: string): string => (/^\w+( \w+)+$/.test(word) ? `"${word}"` : shellWord(word));

/** The command as a person types it. */
export function commandText(command: Command): string {
  if ("text" in command) return command.text;
  if ("words" in command) return command.words.map((word) => shellWord(word)).join(" ");
  const { args = [], target, verb } = command;
  const first = target === undefined ? [] : [shellWord(target, args.length === 0 ? "last" : undefined)];
  return ["lightsout", verb, ...first, ...args.map(argumentText)].join(" ");
}
