import { signal } from "@preact/signals";
import type { RunDetails } from "../../operator/port.ts";
import { type Call, call, messageOf, path } from "./api.ts";
import { count, joined, progress, some } from "./words.ts";

/** What became of the last order. It is shown until the person closes it. */
export const notice = signal<string>();

/** Shows a notice that needs no answer for a few seconds. */
export function noteBriefly(text: string): void {
  notice.value = text;
  setTimeout(() => {
    if (notice.value === text) notice.value = undefined;
  }, 6000);
}

/** An order for several machines that this page is sending. */
export const series = signal<{ readonly text: string; readonly run: string | undefined; stop(): void }>();

interface Answer {
  readonly runs?: readonly string[];
  readonly off?: string;
  readonly counts?: boolean;
}

/** Sends one order. Returns its run, and what the person must know about it. */
export async function send(request: Call, id: string): Promise<{ readonly run: string | undefined; readonly warning: string | undefined }> {
  const { counts, off, runs } = await call<Answer>(request, id);
  if (counts === false) throw new Error("Your confirmation has no effect: the machine shows signs of life");
  return { run: runs?.[0], warning: off && `The run powered off ${off}, and it stays off.` };
}

const warnBeforeLeaving = (event: Event) => event.preventDefault();

/** Sends an order to one machine after the other, as the command does: each run must end well before the next one starts. */
export async function sendToEach(label: string, machines: readonly string[], requestOf: (machine: string) => Call, id: string) {
  const over = new AbortController();
  const stop = () => over.abort(new Error("you skipped the remaining machines; the current run continues"));
  addEventListener("beforeunload", warnBeforeLeaving);
  let done = 0;
  try {
    for (const machine of machines) {
      const text = `${label}: ${machine}, ${done + 1} of ${machines.length}.`;
      const began = Date.now();
      series.value = { text, stop, run: undefined };
      const { run } = await send(requestOf(machine), `${id}-${done}`);
      series.value = { text, stop, run };
      if (run) await untilOk(run, began, over.signal);
      over.signal.throwIfAborted();
      done += 1;
    }
    notice.value = `${label}: done for ${count(done, "machine")}.`;
  } catch (error) {
    const left = some(machines.slice(done + 1), 8);
    notice.value = joined([`${label} stopped at ${machines[done]}: ${messageOf(error)}`, left && `Not started: ${left}`], ". ");
  } finally {
    series.value = undefined;
    removeEventListener("beforeunload", warnBeforeLeaving);
  }
}

async function untilOk(id: string, began: number, signal: AbortSignal): Promise<void> {
  for (let receivedAt = began; ; ) {
    await new Promise((resolve) => setTimeout(resolve, 1000));
    signal.throwIfAborted();
    const run = await call<RunDetails>(["GET", path`screen/runs/${id}`]).catch(() => undefined);
    // A laptop that is opened the next day must not go on switching machines.
    if (Date.now() - receivedAt > 3 * 60_000) throw new Error("this page could not read its run for 3 minutes");
    if (run?.status === "ok") return;
    if (run && !run.open) throw new Error(progress(run));
    if (run) receivedAt = Date.now();
  }
}
