import type { ProblemKind } from "../kinds.ts";

/** One thing to do about a problem. */
export interface HelpStep {
  /** Without final punctuation. */
  readonly text: string;
  /** May have placeholders, such as `<machine>`. */
  readonly command?: string;
}

/** The troubleshooting entry of a kind of problem. It is plain text, and must fit into one chat message. */
export interface ProblemHelp {
  readonly meaning: string;
  readonly causes: string;
  readonly steps: readonly HelpStep[];
  /** Limits, and when the problem is reported or clears. */
  readonly notes?: readonly string[];
}

/** The entries of some kinds. */
export type HelpByKind = Readonly<Partial<Record<ProblemKind, ProblemHelp>>>;

/** Creates a step. */
export const step = (text: string, command?: string): HelpStep => ({ text, ...(command !== undefined && { command }) });

/** An entry as lines of text. `showCommand` renders the line of a command. */
export function helpLines<Line>(
  { causes, meaning, notes = [], steps }: ProblemHelp,
  showCommand: (command: string) => Line,
): (string | Line)[] {
  return [
    meaning,
    "",
    `Likely causes: ${causes}`,
    "",
    "What to do:",
    ...steps.flatMap(({ command, text }) => (command === undefined ? [`- ${text}.`] : [`- ${text}:`, showCommand(command)])),
    ...(notes.length > 0 ? ["", notes.join(" ")] : []),
  ];
}
