import type { Load, PendingPod, Room, Scheduling, Template } from "#adapters/scheduling/port.ts";
import { type Ages, type Clock, createAges, forEachConcurrently, isSameJson } from "#events";
import { type Fleet, isAwake, type Member, takesPods } from "../fleet/fleet.ts";
import { airingCause, type Demand, dayMs, minimumCause, type ScaleRecords } from "../fleet/records.ts";
import { whyNot } from "../rules/fit.ts";
import { airingAt, type Plan } from "./up.ts";

/** A cause must last this long before it wakes a machine. Meanwhile the other pods of a workload arrive, and are planned together. */
const settleMs = 2000;
/** How long the scheduler gets to use room that it has. It tries a pod again after 10 s at most. */
const schedulerMs = 45_000;
/** A planned wake is dropped if neither its planner nor its own run is seen for this long. */
const orphanMs = 120_000;
/** A cause that has failed is remembered this long, also while it has no pods: a CronJob comes again. */
const rememberedMs = 30 * dayMs;

/** Returns a function that keeps one record for each cause. That function returns in how many milliseconds the next cause has settled. */
export function createDemandKeeper(records: ScaleRecords, clock: Clock, { selects }: Pick<Scheduling, "selects">) {
  const waiting = createAges<string>(clock);
  const unused = createAges<string>(clock);
  const judgeWakes = createWakeJudge(records, clock, selects);

  return async (fleet: Fleet, load: Load, { onServing }: Plan): Promise<number> => {
    const { demands, now } = fleet;
    const pending = Map.groupBy(load.pending, ({ workload }) => workload);
    const settlesIn = settlingTimes(fleet, load, waiting);
    // While the number of its pending pods changes, the scheduler is still working on a workload.
    const unmoved = (cause: string) => `${cause} ${pending.get(cause)?.length}`;
    const unusedFor = unused([...pending].flatMap(([cause, pods]) => (pods.some(({ name }) => onServing.has(name)) ? unmoved(cause) : [])));
    const waking = new Set(Object.values(fleet.wakes).flatMap((wake) => (wake.servesSince === undefined ? wake.causes : [])));

    const nextOf = (cause: string, demand: Demand | undefined): Demand | undefined => {
      if (!demand) return (settlesIn.get(cause) ?? 1) <= 0 ? { cause, since: now } : undefined;
      if (demand.request && demand.request.until <= now) return undefined;
      if (mayWakeAgain(demand, fleet, pending.get(cause) ?? [], selects)) return { ...demand, failed: undefined, stopped: undefined };
      const isRemembered = (demand.stopped ?? demand.failed) && now - (demand.stopped?.at ?? demand.since) < rememberedMs;
      if (!demand.request && !settlesIn.has(cause) && !waking.has(cause) && !isRemembered) return undefined;
      return unusedFor(unmoved(cause)) >= schedulerMs ? { ...demand, refused: true } : demand;
    };
    const changed = [...new Set([...demands.keys(), ...settlesIn.keys()])].filter(
      (cause) => nextOf(cause, demands.get(cause)) !== demands.get(cause),
    );
    await forEachConcurrently(changed, 16, (cause) =>
      // If the record is newer than the picture, the next round judges it.
      records.changeDemand(cause, (stored) => (isSameJson(stored, demands.get(cause)) ? nextOf(cause, stored) : stored)),
    );
    await judgeWakes(fleet, pending);
    return settlesIn.values().reduce((soonest, ms) => (ms > 0 ? Math.min(soonest, ms) : soonest), Number.POSITIVE_INFINITY);
  };
}

/** Every present cause, and in how many milliseconds it has lasted long enough to wake a machine. */
function settlingTimes({ members, now, pools }: Fleet, load: Load, waiting: Ages<string>): ReadonlyMap<string, number> {
  const short = [...pools.values()].filter(
    ({ members, scale }) => scale.by === "lightsout" && members.filter(isAwake).length < scale.minAt(now),
  );
  const others = [
    ...short.map(({ name }) => minimumCause(name)),
    ...(members.values().some((one) => airingAt(one) <= now) ? [airingCause] : []),
  ];
  const causes = [...load.pending, ...others.map((cause) => ({ name: cause, workload: cause, delayMs: 0 }))];
  const age = waiting(causes.map(({ name }) => name));
  const settlesIn = new Map<string, number>();
  for (const { delayMs = 0, name, workload } of causes) {
    settlesIn.set(workload, Math.min(Math.max(settleMs, delayMs) - age(name), settlesIn.get(workload) ?? Number.POSITIVE_INFINITY));
  }
  return settlesIn;
}

/** Returns a function that ends the planned wakes that are over, and stops the causes that they did not help. */
function createWakeJudge(records: ScaleRecords, clock: Clock, selects: Selects) {
  const ages = createAges<string>(clock);
  return async ({ members, now, open, wakes }: Fleet, pending: ReadonlyMap<string, readonly PendingPod[]>) => {
    const over = Object.entries(wakes).filter(
      ([, wake]) => wake.servesSince !== undefined || !(open.has(wake.run) || open.has(wake.planner)),
    );
    const age = ages(over.map(([, { run }]) => run));
    for (const [machine, { causes, run, servesSince }] of over) {
      if (age(run) < (servesSince === undefined ? orphanMs : schedulerMs)) continue;
      for (const cause of servesSince === undefined ? [] : causes) {
        const pods = pending.get(cause) ?? [];
        const why = whyWakeDidNotHelp(cause, pods, members.get(machine), selects);
        if (why === undefined) continue;
        const shapes = [...new Set(pods.map(({ shape }) => shape.id))];
        await records.changeDemand(cause, (demand) => demand && { ...demand, stopped: { at: now, why, shapes, machine } });
      }
      await records.changeWake(machine, run, () => undefined);
    }
  };
}

type Selects = Scheduling["selects"];

const anyFits = (pods: readonly PendingPod[], template: Template, room: Room, selects: Selects): boolean =>
  new Map(pods.map(({ shape }) => [shape.id, shape])).values().some((shape) => whyNot(shape, template, room, selects) === undefined);

const runs = (member: Member | undefined, cause: string): boolean => member?.node?.pods.some(({ workload }) => workload === cause) ?? false;

/** Why a wake did not help the pending pods of its cause. `undefined` if it did, or if other pods have taken the room. */
function whyWakeDidNotHelp(cause: string, pods: readonly PendingPod[], member: Member | undefined, selects: Selects): string | undefined {
  if (!pods[0] || !takesPods(member?.node) || runs(member, cause)) return undefined;
  const { free, template } = member.node;
  const woken = `${member.name} was woken for it`;
  if (anyFits(pods, template, free, selects)) return `${woken} and has room, but the scheduler put none of its pods there`;
  const before = member.learned.template;
  const fitted = before && anyFits(pods, before, before.room, selects) && !anyFits(pods, template, template.room, selects);
  return fitted ? `${woken}, but has changed: ${whyNot(pods[0].shape, template, template.room, selects)}` : undefined;
}

/**
 * Whether a stopped cause may wake machines again: a machine that had failed serves, a pod has come to the woken machine after
 * all, its pods have changed, or they fit a template that has changed.
 */
function mayWakeAgain({ cause, failed = [], stopped }: Demand, { members }: Fleet, pods: readonly PendingPod[], selects: Selects): boolean {
  if (!stopped) return false;
  const { at, machine = "", shapes } = stopped;
  if (!shapes) return failed.some((one) => members.get(one.machine)?.state === "serving");
  if (runs(members.get(machine), cause) || pods.some(({ shape }) => !shapes.includes(shape.id))) return true;
  const fitsAnew = ({ learned: { template, templateAt = 0 } }: Member) =>
    template && templateAt > at && anyFits(pods, template, template.room, selects);
  return pods.length > 0 && members.values().some(fitsAnew);
}
