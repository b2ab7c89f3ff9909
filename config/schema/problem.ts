import { LightsoutError } from "#events";

/** One thing that is wrong with a configuration file. `line` and `column` start at 1. */
export interface FileProblem {
  readonly file: string;
  readonly line: number;
  readonly column: number;
  /** The path of keys, such as `machines.gpu-01.bmc.kind`. Empty for the file as a whole. */
  readonly path: string;
  /** What is wrong. Includes the value unless it may be a secret. */
  readonly message: string;
  /** What to write instead. */
  readonly fix: string;
}

/** A problem before its line and column are known. */
export interface ConfigFinding {
  readonly path: readonly (string | number)[];
  readonly message: string;
  readonly fix: string;
  /** Point to the key rather than to its value. */
  readonly on?: "key";
}

const listed = 25;

/** The configuration cannot be used. Carries every problem found, in the order of the file; nothing was started. */
export class ConfigError extends LightsoutError {
  override readonly name = "ConfigError";
  readonly problems: readonly FileProblem[];
  constructor(file: string, problems: readonly FileProblem[]) {
    // Problems in the configuration are listed before problems in its CSV file.
    const order = (one: FileProblem) => (one.file === file ? 0 : 1);
    const sorted = [...problems].sort((a, b) => order(a) - order(b) || a.line - b.line || a.column - b.column);
    const where = sorted[0] && order(sorted[0]) === 1 ? sorted[0].file : file;
    const more = sorted.length > listed ? [`  … and at least ${sorted.length - listed} more`] : [];
    super(
      "LO_CONFIG",
      [
        `${where} has ${sorted.length === 1 ? "a problem" : `${sorted.length > listed ? "many" : sorted.length} problems`}:`,
        ...sorted.slice(0, listed).map(line),
        ...more,
      ].join("\n"),
    );
    this.problems = sorted;
  }
}

/** A problem with its place, and without its fix. */
export const placed = ({ file, line, column, path, message }: FileProblem): string =>
  `${file}:${line}:${column} ${path === "" ? "" : `${path}: `}${message}`;

const line = (problem: FileProblem): string => `  ${placed(problem)}\n    → ${problem.fix}`;
