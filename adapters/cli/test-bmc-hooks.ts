import type { CheckName, CheckResult, Transcript } from "#adapters/power/transcript.ts";

/** The input of a hardware test. Missing values are asked for at the terminal, if there is one. */
export interface BmcTestOptions {
  readonly address: string;
  readonly kind?: string;
  readonly port?: number;
  readonly user?: string;
  readonly passwordEnv?: string;
  readonly passwordFile?: string;
  readonly pin?: string;
  readonly legacy?: boolean;
  readonly plain?: boolean;
  readonly system?: string;
  readonly readOnly?: boolean;
  /** Agrees to the test of a machine that is off. */
  readonly yes?: boolean;
  /** The machine's serial, or the BMC's address if it has none. */
  readonly confirm?: string;
  readonly simulator?: string;
  readonly terminal: Readonly<Record<"ask" | "askSecret", (question: string) => Promise<string>>> | undefined;
  say(line: string): void;
  /** Prints to the standard error, also with `--json`. */
  warn(line: string): void;
  onCheck(line: CheckLine): void;
}

export interface CheckLine {
  readonly check: CheckName;
  readonly result: CheckResult;
  readonly seen: string;
}

export interface BmcTestResult {
  readonly checks: readonly CheckLine[];
  readonly isInterrupted: boolean;
  /** Why the machine was not switched. */
  readonly refusal?: string;
  /** What could not be restored, and what a person must do. Absent if the test has only read. */
  readonly notRestored?: readonly string[];
  readonly transcript?: Transcript;
  /** Why there is no transcript. */
  readonly withheld?: string;
}
