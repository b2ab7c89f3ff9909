// Advice as data, so that no reader has to parse a sentence or a command line.
import { type Action, type Command, commandText, isAction, type Verb } from "./command.ts";

/** The kinds of manual work. Later releases may add more: treat an unknown code like `other`. */
export type ManualCode =
  /** Check the machine. If it is dead or hung, cut its power, and confirm that with the `attest` command that follows. */
  | "unplug"
  /** Do not restore its power yet. */
  | "leave-off"
  /** Repair the machine if necessary, restore its power, and start it. */
  | "plug-in"
  | "power-on"
  | "power-cycle"
  /** Check its console, power and network, and fix what is wrong. */
  | "check-machine"
  /** Check its BMC or its outlets. */
  | "check-bmc"
  /** Check that its system disk may be wiped. */
  | "check-disk"
  /** Find out whether a step took effect, and choose the `resume` command that is true. */
  | "check-outcome"
  /** Ask the person who has set a hold. */
  | "ask-holder"
  | "other";

/** One thing that a person can do about a problem. */
export type Suggestion =
  | { readonly is: "manual"; readonly text: string; readonly code: ManualCode; readonly machine?: string }
  | {
      readonly is: "command";
      /** The command as a person types it. */
      readonly text: string;
      /** Absent for the commands of other programs. */
      readonly action?: Action;
      /** Set for a `lightsout` command that only shows something. */
      readonly readOnly?: true;
    };

// biome-ignore format: one line for each word would fill a screen
const readOnlyVerbs: ReadonlySet<Verb> = new Set<Verb>([
  "baseline show", "capacity", "config check", "config diff", "console", "doctor", "functions", "gpus", "gpus report", "help problem", "log",
  "machines", "report", "runs", "show", "status", "why", "why pod",
]);

/** Whether the command is one of Lightsout's own, and only shows something. */
const isReadOnly = (command: Command): boolean =>
  // Without a machine, `recover` lists the machines that are down.
  isAction(command) && (readOnlyVerbs.has(command.verb) || (command.verb === "recover" && command.target === undefined));

/** What a person should do next. */
export interface Advice {
  /** Manual work that must come first, because no command helps before it. One sentence. */
  readonly hands?: string;
  /** The kind of work that `hands` describes, and its machine. Default: the code `other`. */
  readonly manual?: { readonly code: ManualCode; readonly machine: string };
  /** Without `hands`, the first command is accepted now and helps. It never wipes a disk or overrides a guard. */
  readonly commands: readonly Command[];
}

/** Whether the advice asks for more than looking. */
export const needsPerson = ({ commands, hands }: Advice): boolean => hands !== undefined || !commands.every(isReadOnly);

/** The same advice, with further commands at its end. */
export const withCommands = (advice: Advice, ...more: readonly Command[]): Advice => ({
  ...advice,
  commands: [...advice.commands, ...more],
});

/** Replaces the advice of a problem. */
export function withAdvice<Advised extends Advice>(problem: Advised, advice: Advice): Advised {
  const { hands: _hands, manual: _manual, ...rest } = problem;
  return { ...rest, ...advice } as Advised;
}

/** The manual step, if there is one, and then each command once. */
export function suggestionsOf({ commands, hands, manual }: Advice): Suggestion[] {
  const suggestions: Suggestion[] = hands === undefined ? [] : [{ is: "manual", text: hands, code: "other", ...manual }];
  for (const [text, same] of Map.groupBy(commands, commandText)) {
    const action = same.find(isAction);
    suggestions.push({ is: "command", text, ...(action && { action }), ...(same.some(isReadOnly) && { readOnly: true }) });
  }
  return suggestions;
}
