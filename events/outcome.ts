import type { Entry, OutcomeCode, RunFault, RunStatus } from "./journal.ts";

/** How a run ended. Decisions read `status` and `code`; `detail` is only for people. */
export interface RunOutcome {
  readonly status: RunStatus;
  readonly code?: OutcomeCode;
  readonly detail?: string;
  /** What a successful run has changed or found, for people. */
  readonly result?: string;
  readonly fault?: RunFault;
  /** The function was not called, or it ignored the end of another run. */
  readonly idle?: true;
}

/** How a run ended, from its summary in the index; `undefined` while it is open. */
export function outcomeOfRun(run: {
  readonly status: string;
  readonly reason: string;
  readonly outcome?: RunOutcome;
}): RunOutcome | undefined {
  if (run.outcome || run.status !== "finished") return run.outcome;
  // Summaries that earlier releases stored have only `status: detail`.
  const [status, ...detail] = run.reason.split(": ");
  return fromOldText(status as RunStatus, detail.join(": "));
}

/** How a run ended, from the last entry of its journal. */
export function outcomeOfEnd({ code, fault, idle, reason, result, status, v }: Extract<Entry, { is: "finished" }>): RunOutcome {
  return v < 2
    ? fromOldText(status, reason)
    : {
        status,
        ...(code && { code }),
        ...(reason && { detail: reason }),
        ...(result && { result }),
        ...(fault && { fault }),
        ...(idle && { idle }),
      };
}

/** An outcome in one line, such as `failed: its BMC does not answer`. */
export const outcomeText = ({ detail, status }: RunOutcome): string => (detail ? `${status}: ${detail}` : status);

/** All that a run has told people about its end; empty if nothing. */
export const endingText = ({ detail, result }: Pick<RunOutcome, "detail" | "result">): string =>
  [result, detail].filter(Boolean).join("; ");

/** Whether a person has stopped the run, or said no to its question. */
export const isEndedByPerson = ({ code, status }: RunOutcome): boolean =>
  status === "cancelled" || (status === "denied" && code !== "unanswered");

/** What releases 1 and 2 wrote in place of a code. These stay as they are when today's texts change. */
const oldTexts: readonly (readonly [OutcomeCode, RunStatus, RegExp])[] = [
  ["unanswered", "denied", /: refused by nobody: no answer in time$/],
  ["needless", "ok", /^(it is no longer needed, and sleeps on$|started anew since)/],
  ["unknown-gpu", "failed", /^A GPU of \S+ is set aside: /],
  ["rolled-back", "failed", /^\S+ rolled back: /],
];

function fromOldText(status: RunStatus, detail = ""): RunOutcome {
  const [code] = oldTexts.find(([, ended, text]) => ended === status && text.test(detail)) ?? [];
  return { status, ...(code && { code }), ...(detail && { detail }) };
}
