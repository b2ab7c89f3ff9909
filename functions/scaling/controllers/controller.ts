import type { Load } from "#adapters/scheduling/port.ts";
import {
  type AgeTimers,
  type Bucket,
  type ControllerContext,
  defineTimers,
  listed,
  type RuntimeContext,
  type SiteController,
  scaleUpRequested,
  sleepRequested,
  stableId,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { type Fleet, isSleepUnfinished, type Member, waitsForPerson } from "../../shared/fleet/fleet.ts";
import { backoffOf, createScaleRecords, isWorkloadCause, type Learned } from "../../shared/records/scaling.ts";
import { createIdleJudge, sleepsLeft } from "../planner/down.ts";
import { nextTimedMs } from "../planner/timed-wakes.ts";
import { type Plan, planWakes } from "../planner/up.ts";
import { keepIfProtected } from "./budgets.ts";
import { createDemandKeeper } from "./demands.ts";
import { createLearner } from "./learner.ts";
import { createPodTeller } from "./pod-events.ts";
import { findInCapacity } from "./problems.ts";
import { requestMoves } from "./room.ts";
import type { OnSurplus } from "./surplus.ts";

type Scaling = Pick<Ports, "capacity" | "cluster" | "inventory" | "policy" | "scheduling" | "storage">;

/** The time between two rounds while nothing changes, but more machines are needed. */
const busyMs = 10_000;
/** The shortest pause after a round, because many changes come at once. */
const gatherMs = 100;
/** The same event is not published again for this long, so that its run has time to begin. */
const againMs = 20_000;
const watched: readonly Bucket[] = ["capacity", "incidents", "ledger", "runs", "settings"];

/** For how long pods have been pending, free capacity has been unused, planned wakes have had no run, and machines have been idle. */
type ScalingAges = Record<"waiting" | "unused" | "orphaned" | "unneeded", AgeTimers>;
const noAges = (): ScalingAges => ({ waiting: {}, unused: {}, orphaned: {}, unneeded: {} });
/** `lastAt` is the time of the last round that could read the pods, on the monotonic clock. */
export const scalingTimers = defineTimers(() => ({ ages: noAges(), lastAt: Number.NEGATIVE_INFINITY }));

/**
 * Watches pods and Nodes, and publishes `scale-up-requested` when machines are needed and `sleep-requested` when a machine is idle. Every
 * Lightsout instance watches, because any of them may have to plan, but only the leader publishes. Nothing is watched unless a pool scales
 * or a machine has not returned to service since it fell asleep.
 *
 * @param quietMs the time between two rounds if nothing changes and no machine is needed
 */
export async function scalingController(
  runtime: RuntimeContext,
  ports: Scaling,
  quietMs = 60_000,
  onSurplus: OnSurplus = () => undefined,
): Promise<SiteController | undefined> {
  const { clock, picture } = runtime;
  const anySleeps = async () =>
    (await picture.records<Learned>("capacity")).values().some(({ value }) => value.sleep && ports.inventory.has(value.machine));
  if (ports.policy.scale.size === 0 && !(await anySleeps())) return undefined;
  let round: ReturnType<typeof createRound> | undefined;
  const startAgain = (): void => {
    round = undefined;
    onSurplus(undefined);
    scalingTimers(runtime).ages = noAges();
  };
  const idleMs = (): number => (ports.scheduling.seen()?.pending.length ? busyMs : quietMs);
  return {
    name: "scaling",
    task: "decide which machines wake or sleep",
    runsOn: "leader",
    source: "capacity",
    everyMs: quietMs,
    retryMs: busyMs,
    leaderCheckMs: idleMs,
    // In a large and busy cluster, this limits the scaler to a tenth of the time.
    minPauseMs: (tookMs) => Math.min(busyMs, Math.max(gatherMs, 9 * tookMs)),
    watch: ({ wake }) => ports.scheduling.watch(wake),
    lead({ wake }: ControllerContext): () => void {
      if (round) startAgain();
      const unwatch = picture.onChange((bucket) => round && watched.includes(bucket) && wake());
      return () => {
        unwatch();
        // If this instance leads again, its old choice must not undo that of the leader in between.
        onSurplus(undefined);
      };
    },
    async reconcile(): Promise<number> {
      const fleet = await ports.capacity.fleet();
      const timers = scalingTimers(runtime);
      // A machine may have been busy while this process was not watching, so all timers restart.
      if ((round && !fleet.load) || clock.mono() - timers.lastAt > 3 * quietMs) startAgain();
      if (!fleet.load) return idleMs();
      timers.lastAt = clock.mono();
      round ??= createRound(runtime, ports, quietMs, timers.ages, onSurplus);
      return await round(fleet, fleet.load);
    },
    problems: async () => findInCapacity(await ports.capacity.fleet(), ports),
  };
}

/** Returns a function that runs one round, and returns the milliseconds until the next round. */
function createRound(runtime: RuntimeContext, ports: Scaling, quietMs: number, ages: ScalingAges, onSurplus: OnSurplus) {
  const { clock, store } = runtime;
  const records = createScaleRecords(store);
  const publish = createPublisher(runtime);
  const keepDemands = createDemandKeeper(records, clock, ports.scheduling, ages);
  const judgeIdle = createIdleJudge(ports, clock, ports.capacity.needsDrills, ages.unneeded);
  const tellPods = createPodTeller(runtime, ports.scheduling);
  const learn = createLearner(records, clock, ports);

  return async (fleet: Fleet, load: Load): Promise<number> => {
    const plan = planWakes(fleet, load, ports);
    if (plan.wakes.length > 0) await publish.scaleUp(plan.wakes);
    await requestMoves(runtime, plan.moves);
    tellPods(fleet, plan);
    const settlesInMs = await keepDemands(fleet, load, plan);

    const { toTaint, verdicts } = judgeIdle(fleet, load, plan);
    onSurplus(toTaint);
    const idle = [...verdicts].flatMap(([machine, verdict]) => ("inMs" in verdict ? { machine, ...verdict } : []));
    const due = idle.filter(({ inMs, machine }) => inMs === 0 && !fleet.members.get(machine)?.observed);
    const sleeps = due.slice(0, sleepsLeft(fleet));
    const isKept = await Promise.all(
      sleeps.map(({ machine }) => keepIfProtected(fleet.members.get(machine), ports.cluster, records, clock)),
    );
    for (const { drain, machine, why } of sleeps.filter((_, at) => !isKept[at])) await publish.sleep(machine, why, drain);
    for (const { name } of sleepsToFinish(fleet)) await publish.sleep(name, "an earlier sleep did not finish");

    await learn(fleet, verdicts);
    const latestMs = Math.min(intervalMs(fleet, load, plan) ?? quietMs, settlesInMs, nextTimedMs(fleet));
    return idle.reduce((soonest, { inMs }) => Math.min(soonest, inMs || quietMs), latestMs);
  };
}

const sleepsToFinish = ({ members, now }: Fleet): Iterable<Member> =>
  members.values().filter((one) => isSleepUnfinished(one) && one.state === "asleep" && !one.run && !backoffOf(one.learned, "sleep", now));

/** The time between two rounds while more machines are needed; `undefined` if none is. */
function intervalMs({ members, wakes }: Fleet, load: Load, plan: Plan): number | undefined {
  // An approval request may be open for a day, and the answer starts a round anyway. So such a wake needs no frequent rounds.
  const isWaking = Object.keys(wakes).some((machine) => !waitsForPerson(members.get(machine)?.run));
  if (plan.wakes.length > 0 || plan.onServing.size > 0 || isWaking) return busyMs;
  // Nothing announces that the STOP file is gone, or that a hold has expired.
  return load.pending.length > 0 ? 4 * busyMs : undefined;
}

/** Publishes the scaler's events, each at most once in `againMs`. */
function createPublisher({ bus, clock, site, worker }: Pick<RuntimeContext, "bus" | "clock" | "site" | "worker">) {
  const published = new Map<string, number>();
  const once = async (what: string, publish: (about: { id: string; source: string }) => Promise<unknown>) => {
    for (const [earlier, at] of published) if (clock.mono() - at >= againMs) published.delete(earlier);
    if (published.has(what)) return;
    await publish({ id: stableId(what, worker(), clock.now()), source: `lightsout/${site}/scaler` });
    published.set(what, clock.mono());
  };
  return {
    scaleUp(wakes: Plan["wakes"]) {
      const causes = new Set(wakes.flatMap(({ causes, machine }) => (causes.length > 0 ? causes : machine)));
      const reason = listed([...causes].map((cause) => (isWorkloadCause(cause) ? `pending pods of ${cause}` : cause))).slice(0, 500);
      return once(stableId(...wakes.map(({ machine }) => machine)), (about) => bus.publish(scaleUpRequested, { reason }, about));
    },
    sleep: (machine: string, reason: string, drain = false) =>
      once(`sleep ${machine}`, (about) => bus.publish(sleepRequested, { machine, drain, reason, planned: true }, about)),
  };
}
