import type { Load, PendingPod, Scheduling } from "#adapters/scheduling/port.ts";
import { type Ages, type AgeTimers, agesIn, type Clock, dayMs, forEachConcurrently, isSameJson } from "#events";
import { type Fleet, isAwake, podsToPlace, waitsForPerson } from "../../shared/fleet/fleet.ts";
import { airingCause, type Demand, minimumCause, type ScaleRecords } from "../../shared/records/scaling.ts";
import { afterPeriod } from "../planner/timed-wakes.ts";
import { createJudge, type Judge, withTried } from "../planner/tried.ts";
import { airingAt, type Plan } from "../planner/up.ts";

/** A cause must last this long before it wakes a machine. Meanwhile the other pods of a workload arrive, and are planned together. */
const settleMs = 2000;
/** How long the scheduler gets to use the free capacity of Nodes in service. It retries a pod after 10 s at most. */
const schedulerMs = 45_000;
/** A planned wake is dropped if neither the run that planned it nor its own run has been open for this long. */
const orphanMs = 120_000;
/** A cause whose wakes have failed is remembered this long, even while it has no pods, because a CronJob will create new ones. */
const rememberedMs = 30 * dayMs;

/**
 * Returns a function that maintains one demand record for each cause. That function returns the milliseconds until the next cause has
 * lasted long enough to wake a machine.
 */
export function createDemandKeeper(
  records: ScaleRecords,
  clock: Clock,
  { selects }: Pick<Scheduling, "selects">,
  timers: Record<"waiting" | "unused" | "orphaned", AgeTimers>,
) {
  const waiting = agesIn(clock, timers.waiting);
  const unused = agesIn(clock, timers.unused);
  const judgeWakes = createWakeJudge(records, clock, timers.orphaned);

  return async (fleet: Fleet, load: Load, { moves, onServing }: Plan): Promise<number> => {
    const { demands, now } = fleet;
    // The pods of unresponsive Nodes are left out: the scheduler has not tried to place them, so it cannot have refused them.
    const pending = Map.groupBy(load.pending, ({ workload }) => workload);
    const settlesIn = settlingTimes(fleet, load, waiting);
    // While the number of its pending pods changes, the scheduler is still working on a workload.
    const unmoved = (cause: string) => `${cause} ${pending.get(cause)?.length}`;
    // The pods of a gang are not scheduled until there is room for all of them.
    const hasRoom = (pods: readonly PendingPod[]) => pods[isGang(pods) ? "every" : "some"](({ name }) => onServing.has(name));
    const unusedFor = unused([...pending].flatMap(([cause, pods]) => (hasRoom(pods) ? unmoved(cause) : [])));
    const waking = new Set(Object.values(fleet.wakes).flatMap((wake) => (wake.servesSince === undefined ? wake.causes : [])));
    const judge = createJudge(fleet, load, pending, selects, new Set(moves.map(({ pod }) => pod.workload)));

    const nextOf = (cause: string, demand: Demand | undefined): Demand | undefined => {
      const hasSettled = (settlesIn.get(cause) ?? 1) <= 0;
      if (!demand) return hasSettled ? { cause, since: now } : undefined;
      if (demand.request && demand.request.until <= now) return afterPeriod(demand, fleet);
      if (demand.dormant && hasSettled) return { ...demand, since: now, dormant: undefined };
      const judged = judge.demand(demand);
      if (judged !== demand) return judged;
      const { failed, stopped, tried } = demand;
      if (!demand.request && !settlesIn.has(cause) && !waking.has(cause)) {
        if (!(stopped ?? failed ?? tried) || now - (stopped?.at ?? tried?.at(-1)?.at ?? demand.since) >= rememberedMs) return undefined;
        if (tried && !demand.dormant) return { ...demand, refused: undefined, dormant: true };
      }
      return !demand.refused && unusedFor(unmoved(cause)) >= schedulerMs ? { ...demand, refused: true } : demand;
    };
    const changed = [...new Set([...demands.keys(), ...settlesIn.keys()])].filter(
      (cause) => nextOf(cause, demands.get(cause)) !== demands.get(cause),
    );
    await forEachConcurrently(changed, 16, (cause) =>
      // If the stored demand is newer than the fleet picture, leave it for the next round.
      records.changeDemand(cause, (stored) => (isSameJson(stored, demands.get(cause)) ? nextOf(cause, stored) : stored)),
    );
    await judgeWakes(fleet, pending, judge);
    return settlesIn.values().reduce((soonest, ms) => (ms > 0 ? Math.min(soonest, ms) : soonest), Number.POSITIVE_INFINITY);
  };
}

/** Every present cause, and in how many milliseconds it has lasted long enough to wake a machine. */
function settlingTimes(fleet: Fleet, load: Load, waiting: Ages<string>): ReadonlyMap<string, number> {
  const { members, now, pools } = fleet;
  const short = [...pools.values()].filter(
    ({ members, scale }) => scale.by === "lightsout" && members.filter(isAwake).length < scale.minAt(now),
  );
  const others = [
    ...short.map(({ name }) => minimumCause(name)),
    ...(members.values().some((one) => airingAt(one) <= now) ? [airingCause] : []),
  ];
  const causes = [...podsToPlace(fleet, load), ...others.map((cause) => ({ name: cause, workload: cause, delayMs: 0 }))];
  const age = waiting(causes.map(({ name }) => name));
  const settlesIn = new Map<string, number>();
  for (const { delayMs = 0, name, workload } of causes) {
    settlesIn.set(workload, Math.min(Math.max(settleMs, delayMs) - age(name), settlesIn.get(workload) ?? Number.POSITIVE_INFINITY));
  }
  return settlesIn;
}

/** Returns a function that removes the planned wakes that are over, and records the wakes that did not help their causes. */
function createWakeJudge(records: ScaleRecords, clock: Clock, timers: AgeTimers) {
  const ages = agesIn(clock, timers);
  return async (fleet: Fleet, pending: ReadonlyMap<string, readonly PendingPod[]>, judge: Judge) => {
    const { members, open, wakes } = fleet;
    const over = Object.entries(wakes).filter(
      ([, wake]) => wake.servesSince !== undefined || !(open.has(wake.run) || open.has(wake.planner)),
    );
    // A gang starts only when its last machine is in service, so its wakes are not judged before that.
    const booting = Object.entries(wakes).filter(
      ([name, wake]) => wake.servesSince === undefined && !waitsForPerson(members.get(name)?.run),
    );
    const incomplete = new Set([...new Set(booting.flatMap(([, { causes }]) => causes))].filter((cause) => isGang(pending.get(cause))));
    const due = over.filter(([, { causes, servesSince }]) => servesSince === undefined || !causes.some((cause) => incomplete.has(cause)));
    const age = ages(due.map(([, { run }]) => run));
    for (const [machine, { causes, run, servesSince }] of due) {
      if (age(run) < (servesSince === undefined ? orphanMs : schedulerMs)) continue;
      for (const cause of servesSince === undefined ? [] : causes) {
        const tried = judge.wakeOf(cause, machine);
        if (tried) await records.changeDemand(cause, (demand) => demand && withTried(demand, tried));
      }
      await records.changeWake(machine, run, () => undefined);
    }
  };
}

const isGang = (pods: readonly PendingPod[] = []): boolean => pods.some(({ gang }) => gang);
