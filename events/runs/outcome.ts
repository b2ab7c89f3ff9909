import type { ActCode } from "./act-code.ts";
import type { Entry, Fact, OutcomeCode, RunFault, RunStatus } from "./journal.ts";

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

/** The code of a refusal, and of a guard's verdict, because the work is no longer needed. The run then ends as `needless`. */
export const needlessCode = "LO_NEEDLESS";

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
export function outcomeOfEnd(end: Extract<Entry, { is: "finished" }>): RunOutcome {
  if (end.v < 2) return fromOldText(end.status, end.reason);
  const { fault, idle, reason, result, status } = end;
  const code = end.code ?? codeIn(oldCanaryTexts, status, reason);
  return {
    status,
    ...(code && { code }),
    ...(reason && { detail: reason }),
    ...(result && { result }),
    ...(fault && { fault }),
    ...(idle && { idle }),
  };
}

/** The code of an act's outcome, whichever release stored it. */
export function codeOfAct({ code, result, seen }: Extract<Fact, { is: "outcome" }>): ActCode | undefined {
  if (code || (result !== "done" && result !== "already")) return code;
  return oldActTexts.find(([, text]) => text.test(seen))?.[0];
}

/** An outcome in one line, such as `failed: its BMC does not answer`. */
export const outcomeText = ({ detail, status }: RunOutcome): string => (detail ? `${status}: ${detail}` : status);

/** All that a run has told people about its end; empty if nothing. */
export const endingText = ({ detail, result }: Pick<RunOutcome, "detail" | "result">): string =>
  [result, detail].filter(Boolean).join("; ");

/** Whether a person has stopped the run, or said no to its question. */
export const isEndedByPerson = ({ code, status }: RunOutcome): boolean =>
  status === "cancelled" || (status === "denied" && code !== "unanswered");

// What earlier releases wrote in place of a code. These patterns stay as they are when today's texts change.

type OldTexts = readonly (readonly [OutcomeCode, RunStatus, RegExp])[];

/** Up to 0.5.0, rollouts knew by these texts that a canary had tested nothing. */
const oldCanaryTexts: OldTexts = [
  ["not-cold", "ok", /^it runs this version, but this run has not started it from cold$/],
  ["needless", "ok", /^it already runs its declared configuration$/],
];

/** The ends of runs in journal format 1. */
const oldTexts: OldTexts = [
  ["unanswered", "denied", /: refused by nobody: no answer in time$/],
  ["needless", "ok", /^(it is no longer needed, and sleeps on$|started anew since)/],
  ["unknown-gpu", "failed", /^A GPU of \S+ is set aside: /],
  ["rolled-back", "failed", /^\S+ rolled back: /],
  ...oldCanaryTexts,
];

/** The outcomes of acts up to 0.5.0. The first match counts. */
const oldActTexts: readonly (readonly [ActCode, RegExp])[] = [
  ["evidence-gone", /^not needed: the evidence for an early cut no longer holds$/],
  ["not-needed", /^not needed: /],
  ["restarted", /^started anew since/],
  ["not-cordoned", /^nothing was sent: its Node is not cordoned$/],
  ["new-pods", /^nothing was sent: pods have started on it since its drain$/],
  ["evicts-more", /^nothing was sent: a taint would stop pods that nobody has agreed to stop$/],
  ["bmc-responds", /^The BMC of \S+ is responding again, so there is nothing to revive$/],
  ["snapshot-old", /^the snapshot has become too old$/],
  ["system-changed", /^nothing was sent: somebody has restarted or upgraded it meanwhile$/],
  ["etcd-running", /, and this run has not started it$/],
  ["etcd-failed", /^etcd has failed to start/],
  ["installed", /^installed next to the running system, and starts at the next boot$/],
  ["taken-over", /another request has taken over$/],
];

const codeIn = (texts: OldTexts, status: RunStatus, detail = ""): OutcomeCode | undefined =>
  texts.find(([, ended, text]) => ended === status && text.test(detail))?.[0];

function fromOldText(status: RunStatus, detail = ""): RunOutcome {
  const code = codeIn(oldTexts, status, detail);
  return { status, ...(code && { code }), ...(detail && { detail }) };
}
