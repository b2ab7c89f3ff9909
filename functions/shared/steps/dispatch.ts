import { type Duration, type EventDefinition, isHeldBack, parentWaitSuffixes, runCancelRequested, type Step, TerminalError } from "#events";
import type { Ports } from "../define/define.ts";
import type { Ended, Queue } from "../fleet/child-runs.ts";

/** A run that another run starts for one machine. */
export interface ChildRun<Data> {
  /** The name of the step that starts it. */
  readonly name: string;
  readonly event: EventDefinition<string, Data>;
  readonly data: Data;
  readonly within: Duration;
  readonly pause?: Pause;
}

/** A wait of a child run that does not count against its parent's timeout. After it, `within` starts again. */
export interface Pause {
  hasBegun(run: string): Promise<boolean>;
  /** @param name differs for each pause */
  untilOver(name: string): Promise<void>;
}

/** Starts a child run and waits until it has ended. A run that waits for an operator has not ended. Throws after the timeout `within`. */
export async function dispatch<Data>(child: ChildRun<Data>, step: Step, ports: Ports): Promise<Ended> {
  await step.emit(child.name, child.event, child.data);
  return await untilEnded(child, step, ports);
}

/** Waits until no other run of this queue is under way. */
export async function untilItsTurn(queue: Queue, step: Step, ports: Ports): Promise<void> {
  const isTurn = async () => (await ports.childRuns.isTurnOf(step.self.run, queue)) || undefined;
  const name = `no other ${queue}${parentWaitSuffixes.turn}`;
  if (await step.until(name, isTurn, { every: "30s", within: "30d", planned: true })) return;
  throw new TerminalError(`another ${queue} is still running after 30 days`, { hint: "Run `lightsout runs` to find it" });
}

/** Waits for the end of a run that was already started. */
export async function untilEnded<Data>(child: ChildRun<Data>, step: Step, ports: Ports): Promise<Ended> {
  const { name, event, pause, within } = child;
  const run = () => ports.childRuns.idOf(step.self.run, name, event as EventDefinition);
  const look = async () => {
    const ended = await ports.childRuns.ended(step.self.run, name, event as EventDefinition);
    if (ended && ended.status !== "parked") return { ...ended };
    if (await pause?.hasBegun(run())) return "paused" as const;
    const open = await ports.childRuns.openRun(run());
    // Run lists show this error as the reason for the wait.
    if (open && isHeldBack(open)) throw new Error(`${open.key}: ${open.reason}`);
    return undefined;
  };
  const options = { every: "5s", within, planned: { run: "plan", status: "ok", reason: "planned" } } as const;
  let ended = await step.until(`${name}: its end`, look, options);
  for (let count = 1; ended === "paused"; count += 1) {
    await pause?.untilOver(`${name} (pause ${count})`);
    ended = await step.until(`${name}: its end after pause ${count}`, look, options);
  }
  if (ended) return ended;
  if (ports.childRuns.endsWithTimeout(event as EventDefinition)) {
    await step.emit(`${name}: end it`, runCancelRequested, { run: run(), reason: `it did not finish within ${within}` });
  }
  throw new TerminalError(`${name}: it did not finish within ${within}`, { hint: "Run `lightsout runs` to see what it is waiting for" });
}

/**
 * Waits until all of these child runs have ended or are parked, but no longer than `within`. Returns the outcome of each by its name, and
 * leaves out the runs that are still in progress.
 */
export async function endsOf<Data>(
  name: string,
  children: readonly Pick<ChildRun<Data>, "name" | "event">[],
  within: Duration,
  step: Step,
  ports: Ports,
): Promise<Readonly<Record<string, Pick<Ended, "status" | "reason">>>> {
  const look = async () => {
    const ends = children.map(async (child) => {
      const ended = await ports.childRuns.ended(step.self.run, child.name, child.event as EventDefinition);
      return ended ? ([[child.name, { status: ended.status, reason: ended.reason }]] as const) : [];
    });
    return Object.fromEntries((await Promise.all(ends)).flat());
  };
  const all = async () => {
    const now = await look();
    return Object.keys(now).length === children.length ? now : undefined;
  };
  const planned = Object.fromEntries(children.map((child) => [child.name, { status: "ok" as const, reason: "planned" }]));
  return (await step.until(name, all, { every: "15s", within, planned })) ?? (await step.read(`${name}: so far`, look));
}

/** Like `dispatch`, but throws if the run does not succeed. */
export async function mustDispatch<Data>(child: ChildRun<Data>, step: Step, ports: Ports): Promise<void> {
  const { run, status, reason } = await dispatch(child, step, ports);
  if (status !== "ok") throw new TerminalError(`${child.name}: ${status}: ${reason}`, { hint: `lightsout show ${run}` });
}

/**
 * Waits for the end of quiet hours before a run for many machines continues with `next`. The parent run waits instead of its child, so that
 * no machine is claimed and no timeout elapses in the meantime.
 */
export async function untilQuietHoursEnd(next: string, step: Step, { history, policy }: Ports): Promise<void> {
  if (!policy.hasQuiet) return;
  const look = () => {
    const until = policy.quietUntil(history.now());
    return until === undefined ? null : { until: new Date(until).toISOString(), ms: Math.max(1, Math.ceil(until - history.now())) };
  };
  // Check again after each wait, because Lightsout may have been down until the next quiet hours.
  for (let waited = "now"; ; ) {
    const quiet = await step.read(`whether it is quiet before ${next} (${waited})`, look);
    if (quiet === null || quiet.until === waited) return;
    const name = `${next} begins at ${quiet.until}${parentWaitSuffixes.quiet}`;
    await step.sleep(name, `${quiet.ms}ms`, { paused: true });
    waited = quiet.until;
  }
}

/**
 * A freeze, a guard or an approval request can delay a child run into the quiet hours. The child then waits for their end, and this `Pause`
 * makes the parent run wait too.
 */
export const quietPause = (step: Step, ports: Ports): Pause => ({
  hasBegun: async (run) => ports.policy.quietUntil(ports.history.now()) !== undefined && (await ports.childRuns.heldBy(run)) === "quiet",
  untilOver: (name) => untilQuietHoursEnd(name, step, ports),
});
