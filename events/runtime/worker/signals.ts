import type { StoredEvent } from "../../bus/bus.ts";
import { clusterSeen } from "../../catalogue/node.ts";
import { functionResumed, runCancelRequested, runResumeRequested, trustChanged } from "../../catalogue/operator.ts";
import { alertEnded, runFinished, runSuperseded } from "../../catalogue/run.ts";
import { isEventOf } from "../../catalogue/shadowing.ts";
import type { RunContext, RuntimeContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import { endOf } from "../run/endings.ts";
import { retryStore } from "../run/waits.ts";
import type { ActiveRun, ActiveRuns } from "./active-runs.ts";
import type { OrphanScan } from "./orphan-scan.ts";

/** Passes events to the runs of this worker: cancellations, decisions about parked acts, and events that may end a wait. */
export interface RunSignals {
  /** Every event after this position will be passed to `deliver`. */
  deliversAfter(position: number): void;
  /** Passes an event to the runs that it concerns: those with its key, or all runs if it may end any wait. */
  deliver(item: StoredEvent): void;
  /** Passes a run the events about it that arrived after the run's own event, but before this worker had the run. */
  catchUp(one: ActiveRun): Promise<void>;
}

/** Events, besides releases, that may end any run's wait: a machine or budget is free, trust has changed, and so on. */
const endsWaits: ReadonlySet<string> = new Set(
  [runFinished, trustChanged, clusterSeen, functionResumed, alertEnded].map(({ type }) => type),
);

/** How many events are kept in memory, for runs that start after an event about them has arrived. */
const maxRecent = 1000;

/** Keeps the latest events in memory, so that a run that has just started need not read them from the store. */
export function createRunSignals(
  { bus, specs }: Pick<RuntimeContext, "bus" | "specs">,
  active: ActiveRuns,
  orphans: OrphanScan,
): RunSignals {
  const aboutRuns = [runCancelRequested, runSuperseded, runResumeRequested];
  const types = new Set([...aboutRuns, ...specs.flatMap((spec) => spec.cancelOn ?? [])].map(({ type }) => type));
  const recent: StoredEvent[] = [];
  let knownAfter = Number.POSITIVE_INFINITY;

  const stored = async ({ name, position, spec }: RunContext): Promise<StoredEvent[]> => {
    const events: Promise<StoredEvent[]>[] = aboutRuns.map((one) => bus.since<unknown>(one as never, name.run, position));
    if (spec.cancelOn) events.push(bus.since(spec.cancelOn, name.key, position));
    return (await Promise.all(events)).flat().sort((a, b) => a.position - b.position);
  };

  return {
    deliversAfter(position) {
      knownAfter = position;
    },
    deliver(item) {
      const { type, subject } = item.event;
      if (types.has(type) && recent.push(item) > maxRecent) knownAfter = recent.shift()?.position ?? knownAfter;
      const concerned = active.about(subject);
      if (concerned.length === 0 && aboutRuns.some((one) => one.type === type)) orphans.signalled(subject);
      for (const one of concerned) {
        passOn(one, item);
        one.context.control.wake();
        active.applyDecision(one);
      }
      if (endsWaits.has(type) || type.endsWith("-released")) active.wakeAll();
    },
    async catchUp(one) {
      const { context } = one;
      try {
        const events = context.position >= knownAfter ? recent : await retryStore(context, () => stored(context));
        for (const item of events) passOn(one, item);
      } catch (error) {
        // The run was ended while the store was unreachable, so earlier events no longer matter.
        if (!(error instanceof RunEnd)) throw error;
      }
    },
  };
}

/** Passes on an event that ends the run, or a decision about its parked act. The run reads all other events itself when it is woken. */
function passOn({ context: { spec, name, position, control, runtime }, decisions }: ActiveRun, item: StoredEvent): void {
  const why = item.position > position ? endOf(item, spec, name, runtime.site) : undefined;
  if (why) control.end(why);
  if (isEventOf(runResumeRequested, item.event) && item.event.subject === name.run) decisions.push(item as ActiveRun["decisions"][number]);
}
