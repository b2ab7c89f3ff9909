import type { RunStory } from "#adapters/operator/port.ts";
import type { Entry, RunSummary } from "#events";
import { runText, waitsFor } from "#plain";
import { segment } from "./client.ts";
import { Failure } from "./failure.ts";
import { nextLines } from "./journal.ts";
import type { Shell } from "./shell.ts";

type ListedRun = RunSummary & Partial<RunStory>;

const everyMs = 3000;

/**
 * Prints the request of each run that `root` has started, directly or not, and that waits for an operator. The journal of `root` does not
 * show these. Resolves after `signal` is aborted.
 */
export async function showChildRequests(shell: Shell, root: string, signal: AbortSignal): Promise<void> {
  const read = (run: string) => shell.client.get<Partial<RunStory> & { journal: Entry[] }>(`/v1/runs/${segment(run)}`);
  const belongs = new Map([[root, true]]);
  const shown = new Set<string>();

  async function isInTree(run: string | undefined): Promise<boolean> {
    if (run === undefined) return false;
    if (!belongs.has(run)) belongs.set(run, await isInTree((await read(run)).cause?.parent));
    return belongs.get(run) === true;
  }

  async function show(child: ListedRun): Promise<void> {
    const request = `${child.run} ${child.step} ${child.reason}`;
    if (shown.has(request) || !(await isInTree(child.cause?.parent))) return;
    const waiting = waitsFor((await read(child.run)).journal);
    if (!waiting || signal.aborted) return;
    shown.add(request);
    const lines = [
      `The child run ${runText(child)} is waiting for you.`,
      ...nextLines(child, waiting),
      "This command keeps waiting. Answer in another terminal, or press Ctrl+C first: the runs continue.",
    ];
    if (shell.json) for (const line of lines) shell.hooks.err(line);
    else shell.say("", ...lines, "");
  }

  async function showAll(status: RunSummary["status"]): Promise<void> {
    const { runs } = await shell.client.get<{ runs: ListedRun[] }>(`/v1/runs?status=${status}&limit=1000`);
    for (const run of runs) await show(run).catch(ignoreFailure);
  }

  for (;;) {
    await shell.clock.sleep(everyMs, signal).catch(() => undefined);
    if (signal.aborted) return;
    await Promise.all([showAll("asking"), showAll("parked")]).catch(ignoreFailure);
  }
}

/** The next round repeats a failed request. The caller follows `root` on the same server, and reports a lost connection. */
function ignoreFailure(error: unknown): void {
  if (!(error instanceof Failure)) throw error;
}
