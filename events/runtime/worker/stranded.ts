import { runCancelRequested, runResumeRequested } from "../../catalogue/operator.ts";
import { runSuperseded } from "../../catalogue/run.ts";
import { commandText, lightsout } from "../../problems/command.ts";
import { problemId } from "../../problems/problem.ts";
import { renderProblem } from "../../problems/render.ts";
import { createJournal, type Fact, isFinished } from "../../runs/journal.ts";
import { ownerOf } from "../../runs/journal-queries.ts";
import { runText } from "../../runs/run-words.ts";
import type { Runs } from "../../runs/runs.ts";
import type { RunName, RuntimeContext } from "../context.ts";
import { endOf } from "../run/endings.ts";
import { epilogue } from "../run/finish.ts";
import type { StoredRun } from "./active-runs.ts";
import { searchEveryMs } from "./orphan-scan.ts";
import { summaryFromJournal } from "./run-index.ts";

const attentionId = (run: string) => problemId({ kind: "stranded", subject: run });

/**
 * Handles a run that has no worker and that this worker cannot execute, because the run's function was removed or belongs to another
 * version. The run keeps its machine, so operators are told how to cancel the run. When they do, this function ends the run.
 *
 * @param why the reason why no worker can take the run
 */
export async function handleStranded(
  runtime: RuntimeContext,
  runs: Runs,
  found: StoredRun,
  why: string,
  halted: AbortSignal,
): Promise<void> {
  const { entries, run, subject } = found;
  const [started] = entries;
  if (started?.is !== "started") return;
  const { function: id, key, position } = started;
  const name = { run, function: id, key };
  const end = isFinished(entries) ? undefined : await requestedFinish(runtime, name, position);
  if (!isFinished(entries) && !end) {
    const { clock } = runtime;
    const command = lightsout("cancel", run);
    const nextWake = new Date(clock.now() + searchEveryMs).toISOString();
    const shown = `no instance can continue this run: ${why}. To cancel it: ${commandText(command)}`;
    await runs.set(run, (before) => {
      const { behind: _, guard: __, ...rest } = before;
      return { ...rest, status: "waiting", reason: shown, nextWake };
    });
    await runtime.attention.raise(
      renderProblem({
        kind: "stranded",
        subject: run,
        severity: "normal",
        what: `${runText({ function: id, key }, "of")} cannot continue: ${why}`,
        machines: [key],
        run,
        commands: [command],
      }),
    );
    return;
  }
  const { clock, store } = runtime;
  const journal = createJournal({ store, clock, worker: runtime.worker(), run, subject, entries, last: found.last, signal: halted });
  if (end) {
    await journal.append({ is: "fenced", victim: ownerOf(entries) ?? "" });
    await journal.append(end);
  }
  await epilogue(runtime, undefined, name, entries);
  const summary = await summaryFromJournal(runtime, subject);
  if (summary?.status === "finished") await runs.finish(summary);
  else if (summary) await runs.set(run, () => summary);
  await forgetStranded(runtime, run);
}

/** Removes the attention entry, because a worker has the run again or the run has ended. */
export const forgetStranded = ({ attention }: Pick<RuntimeContext, "attention">, run: string): Promise<void> =>
  attention.end(attentionId(run));

/** Returns the end that was requested for the run: a cancellation, an abandoned parked act, or a takeover of its machine by another run. */
async function requestedFinish(
  { bus, site }: Pick<RuntimeContext, "bus" | "site">,
  name: RunName,
  position: number,
): Promise<Extract<Fact, { is: "finished" }> | undefined> {
  const ends = await Promise.all([
    bus.since<unknown>(runCancelRequested as never, name.run, position),
    bus.since<unknown>(runSuperseded as never, name.run, position),
  ]);
  const [end] = ends.flat().flatMap((item) => endOf(item, undefined, name, site) ?? []);
  if (end) return { is: "finished", status: end.status, reason: end.reason };
  const words = await bus.since(runResumeRequested, name.run, position);
  const abandoned = words.find(({ event }) => event.data.word === "abandon")?.event;
  return abandoned && { is: "finished", status: "cancelled", reason: `abandoned by ${abandoned.lsactor ?? abandoned.source}` };
}
