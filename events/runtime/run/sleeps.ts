// A site's function may sleep for longer than its timeout, for example overnight. A polling loop then never times out, so it is reported.
import type { Step } from "../../runs/function.ts";
import { sinceBeginning } from "../../runs/interruptions.ts";
import type { Entry } from "../../runs/journal.ts";
import { isDuration, milliseconds } from "../../util/duration.ts";
import type { StepMemory } from "./step-memory.ts";
import { countdown } from "./waits.ts";

export interface Sleeps {
  readonly sleep: Step["sleep"];
  /** Call this for each action and event, also in a replay. The first of its kind for a machine is progress, and restarts the count. */
  noteWork(kind: string, machine: string | undefined): void;
}

/** If the run's sleeps have outlasted its timeout, returns its key and the machines that it had worked on by then. */
export function overdueIn(entries: readonly Entry[]): readonly string[] | undefined {
  const found = sinceBeginning(entries).find((entry) => entry.is === "waiting" && entry.overdue);
  return found?.is === "waiting" ? found.overdue : undefined;
}

/** Creates `step.sleep` for one pass of a handler. A run is overdue when its sleeps, without the longest, exceed its timeout. */
export function createSleeps(memory: StepMemory): Sleeps {
  const { context } = memory;
  const { control, journal, spec } = context;
  const work = new Map<string, string>();
  let slept = { totalMs: 0, longestMs: 0 };

  async function noteIfOverdue(step: string): Promise<void> {
    if (slept.totalMs - slept.longestMs <= milliseconds(spec.timeout) || overdueIn(journal.entries)) return;
    const reason = `its sleeps add up to more than its timeout of ${spec.timeout}`;
    await journal.append({ is: "waiting", step, reason, untimed: true, overdue: [...new Set([context.name.key, ...work.values()])] });
  }

  return {
    noteWork(kind, machine = context.name.key) {
      if (!work.has(`${kind}/${machine}`)) slept = { totalMs: 0, longestMs: 0 };
      work.set(`${kind}/${machine}`, machine);
    },
    sleep: (name, duration, { paused, since } = {}) =>
      memory.enter(name, async () => {
        const untimed = paused === undefined && !spec.countsSleeps ? true : undefined;
        // A duration that is computed from the time may be negative, and so invalid, when a finished sleep is replayed.
        const countedMs = untimed && isDuration(duration) ? milliseconds(duration) : 0;
        slept = { totalMs: slept.totalMs + countedMs, longestMs: Math.max(slept.longestMs, countedMs) };
        if (memory.done(name)) return;
        if (untimed) await noteIfOverdue(name);
        const { left } = await countdown(context, name, milliseconds(duration), { since, untimed });
        if (paused) await journal.append({ is: "waiting", step: name, reason: name, paused });
        while (left() > 0) {
          await control.wait(left());
          control.boundary();
        }
        await memory.record(name, undefined);
      }),
  };
}
