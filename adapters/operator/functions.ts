import type { RunOutcome } from "#events";

/** A function with its trigger and its recent results. */
export interface FunctionView {
  readonly id: string;
  readonly builtin: boolean;
  /** What starts it, for people. */
  readonly trigger: string;
  /** When its schedule is next due, ISO 8601. Absent while it is paused. */
  readonly nextAt?: string;
  /** It is listed as a problem. */
  readonly failing?: true;
  /** Its latest failed run. `detail` ends with the file and line, if they are known. */
  readonly lastError?: { readonly run: string; readonly at: string; readonly detail: string };
  readonly paused?: { readonly by: string; readonly since: string; readonly reason?: string };
  /** Lightsout has disabled it, because its code crashes or hangs. `paused` is set too, and has the reason. */
  readonly disabled?: true;
  /** How many of its runs have not finished. */
  readonly open: number;
  /** Up to ten finished runs, the newest first. */
  readonly recent: readonly { readonly run: string; readonly at: string; readonly outcome: RunOutcome }[];
}
