import type { CapacityRow, CapacityView, CauseRow, OperatorApi, Saving, SleepShadow, WhyPod } from "#adapters/operator/port.ts";
import {
  bucketCopy,
  dayMs,
  type EventStore,
  gpusRecord,
  LightsoutError,
  listed,
  personText,
  type RuntimeContext,
  shellWord,
} from "#events";
import { readyAt } from "../scaling/planner/arrival.ts";
import { timedText, timedWakes } from "../scaling/planner/timed-wakes.ts";
import { airingAt, cheapestFirst, countsAsOn, heldCauses, planWakes } from "../scaling/planner/up.ts";
import { progressOf, whyAway, whyPod } from "../scaling/planner/why-pod.ts";
import type { Ports } from "../shared/define/define.ts";
import { type Fleet, isAwake, type Member, otherScaler, podsToPlace, whyNotWoken } from "../shared/fleet/fleet.ts";
import { upsSeen } from "../shared/fleet/supplies.ts";
import { airingCause, type Demand, minimumCause, savingOf } from "../shared/records/scaling.ts";
import { peakWatts } from "../shared/rules/watts.ts";
import { gpusByModel, gpusOfMember } from "./capacity-gpus.ts";

const unread = "Lightsout cannot read the cluster's pods, so no machine wakes or sleeps. Next: lightsout doctor";
const iso = (at: number) => new Date(at).toISOString();
const timeOf = (at: number | undefined) => (at !== undefined && Number.isFinite(at) ? iso(at) : undefined);

/** The sum of the known values; `undefined` if no value is known. */
export const sum = (values: readonly (number | undefined)[]) =>
  values.reduce((total, value) => (value === undefined ? total : (total ?? 0) + value), undefined);

const saving = (wattHours: number | undefined, price: number | undefined): Saving | undefined =>
  wattHours === undefined ? undefined : { kWh: Math.round(wattHours) / 1000, money: price && Math.round((wattHours * price) / 10) / 100 };

/** Which machines sleep, why, and what happens next. Reads only from memory. Throws LO_UNKNOWN_POOL. */
export async function viewCapacity(
  { picture }: Pick<RuntimeContext, "picture">,
  ports: Pick<Ports, "capacity" | "policy" | "scheduling" | "supplies">,
  { pool: only, rack }: Parameters<OperatorApi["capacity"]>[0] = {},
): Promise<CapacityView> {
  const fleet = await ports.capacity.fleet();
  const { load, now } = fleet;
  if (only !== undefined && !fleet.pools.has(only)) {
    const hint =
      fleet.pools.size > 0 ? `Pools with scaling enabled: ${listed([...fleet.pools.keys()])}` : "Set scale: { min: 1 } for a pool";
    throw new LightsoutError("LO_UNKNOWN_POOL", `no pool named "${only}" has scaling enabled`, { hint });
  }
  const isInRack = ({ machine }: Member) => rack === undefined || machine.rack === rack;
  const all = [...fleet.members.values()].filter(isInRack);
  const pools = [...fleet.pools.values()].filter(
    ({ members, name }) => name === (only ?? name) && (rack === undefined || members.some(isInRack)),
  );
  const members = only === undefined ? all.filter(({ entry, scale }) => scale ?? entry.asleep) : (pools[0]?.members.filter(isInRack) ?? []);
  // Only a power limit can veto a wake, and planning wakes is expensive, so plan only if a limit is set.
  const { limit, perRack, price } = ports.policy.watts;
  const vetoed = load && (limit ?? perRack) ? planWakes(fleet, load, ports).vetoed : undefined;
  const blockOf = (one: Member) => whyNotWoken(one, now) ?? vetoed?.get(one.name);
  const nextUp = new Set(pools.map((pool) => cheapestFirst(pool.members.filter((one) => one.state === "asleep" && !blockOf(one)))[0]));
  const nextOfSleeper = (one: Member) => {
    const block = blockOf(one);
    return block ? `cannot be woken: ${block}` : (otherScaler(one.scale) ?? (nextUp.has(one) ? "next to wake" : undefined));
  };
  const on = all.filter(countsAsOn);
  const timed = Map.groupBy(timedWakes(fleet.demands, now), ({ machine }) => machine);
  const seen = await bucketCopy(picture, "seen");
  const machines = members.map(
    (one): CapacityRow => ({
      ...{ name: one.name, pool: one.machine.pool, watts: drawOf(one) },
      gpus: gpusOfMember(one, gpusRecord.in(seen, one.name)),
      wakesAt: timeOf(timed.get(one.name)?.find(({ from }) => from > now)?.from),
      ...(load || one.state !== "away" ? stateOf(one, now, nextOfSleeper) : { state: "unknown" }),
    }),
  );
  return {
    now: iso(now),
    halted: load || members.length === 0 ? undefined : unread,
    pools: pools.map(({ members, minimum, name, scale: { by } }) => ({
      ...{ name, by, minimum, size: members.length },
      awake: load && members.filter(isAwake).length,
      asleep: members.filter(({ state }) => state === "asleep").length,
    })),
    machines,
    gpus: gpusByModel(machines, { isClusterRead: load !== undefined }),
    causes: causesOf(fleet, (only ?? rack) === undefined ? undefined : pools.map(({ name }) => name)),
    watts: {
      ...{ limit: rack === undefined ? limit : undefined, perRack, now: sum(all.map(drawOf)) },
      most: sum(on.map(({ machine, watts }) => peakWatts(machine.watts, watts?.most))),
      unmeasured: on.filter(({ watts }) => watts?.now === undefined).length,
    },
    saved: savedBy(members, now, price),
    ups: await upsRows(ports, await picture.read()),
  };
}

/** The energy and money that these machines have saved by sleeping. */
export const savedBy = (members: readonly Member[], now: number, price: number | undefined): Saving | undefined =>
  saving(sum(members.flatMap((one) => [one.learned.savedWh, savingOf(one.learned, one.watts?.standby, offUntil(one, now))])), price);

/** Each UPS as it was last seen. */
export const upsRows = async ({ supplies }: Pick<Ports, "supplies">, store: EventStore): Promise<CapacityView["ups"]> =>
  (await upsSeen(supplies, store)).map(({ name, on, reading, why }) => ({
    ...{ name, on, why },
    ...{ charge: reading?.charge, runtimeMs: reading?.runtimeMs, watts: reading?.watts },
  }));

/** A machine's power draw. The last reading of a sleeping machine may be from before its shutdown, so its standby draw is used. */
export const drawOf = ({ power, state, watts }: Member) => (state === "asleep" && power?.state !== "on" ? watts?.standby : watts?.now);

/** A sleeping machine stops saving energy as soon as it is powered on. */
const offUntil = ({ power }: Member, now: number) => (power?.state === "on" && power.since ? Date.parse(power.since) : now);

function stateOf(member: Member, now: number, nextOfSleeper: (member: Member) => string | undefined): Omit<CapacityRow, "name" | "pool"> {
  const { entry, learned, observed, planned, run, state } = member;
  const wokenFor = (causes: readonly string[] = []) => (causes.length > 0 ? `for ${listed(causes)}` : undefined);
  if (state === "away" && entry.want === "off")
    return { state, since: entry.since, why: `${personText(entry.by)} requested that it stay off (${entry.why})` };
  if (state === "away") return { state, why: whyAway(member) };
  if (state === "asleep") {
    const why = entry.by === "Lightsout" ? entry.why : `${personText(entry.by)}: ${entry.why}`;
    return {
      state,
      since: entry.since,
      why,
      next: nextOfSleeper(member),
      airsAt: member.restricted ? undefined : timeOf(airingAt(member)),
    };
  }
  if (state !== "serving") {
    const next = run && `${run.function} ${progressOf(run)}`;
    const ready = state === "waking" ? readyAt(member, now) : undefined;
    return { state, since: run?.startedAt, why: wokenFor(planned?.causes), next, readyAt: timeOf(ready) };
  }
  const { lately, sleepsAt, stays } = learned;
  const awake = { state, since: timeOf(lately?.at(-1)?.at), why: wokenFor(lately?.at(-1)?.causes) };
  if (sleepsAt === undefined) return { ...awake, stays, next: stays && `stays: ${stays}` };
  if (observed) return { ...awake, next: "would sleep, but trust is observe" };
  const next = member.node?.pods.length ? "its pods fit on other machines, and will be evicted" : undefined;
  return { ...awake, next, sleepsAt: iso(sleepsAt) };
}

function causesOf(fleet: Fleet, only: readonly string[] | undefined): CauseRow[] {
  const { demands, load, members, pools, wakes } = fleet;
  const held = heldCauses(fleet);
  const pending = Map.groupBy(podsToPlace(fleet, load), ({ workload }) => workload);
  const waking = Map.groupBy(
    Object.entries(wakes).flatMap(([machine, { causes, servesSince }]) => (servesSince ? [] : causes.map((cause) => ({ cause, machine })))),
    ({ cause }) => cause,
  );
  const minimums = new Map([...pools.keys()].map((pool) => [minimumCause(pool), pool]));
  const poolOf = ({ cause, request }: Demand) => minimums.get(cause) ?? request?.pool ?? members.get(request?.machine ?? "")?.machine.pool;
  const timed = new Map(timedWakes(demands, fleet.now).map((one) => [one.cause, one]));
  const judge = (demand: Demand): Pick<CauseRow, "detail" | "state"> => {
    const { cause, request, stopped } = demand;
    const why = held.get(cause);
    const machines = waking.get(cause);
    const pods = pending.get(cause);
    if (why)
      return { state: "stopped", detail: `${why}. Next: lightsout ${stopped ? `scale retry ${shellWord(cause, "last")}` : "questions"}` };
    if (machines) return { state: "waking", detail: listed(machines.map(({ machine }) => machine)) };
    const later = timed.get(cause);
    if (later && later.from > fleet.now) return { state: "waiting", detail: `${later.machine} ${timedText(later, fleet.now)}` };
    if (!load) return { state: "waiting", detail: "the cluster cannot be read" };
    if (pods) return { state: "waiting", detail: `${pods.length} pending. Next: lightsout why pod ${pods[0]?.name}` };
    if (cause === airingCause) return { state: "waiting", detail: "periodic wakes run one at a time, outside quiet hours" };
    const pool = pools.get(poolOf(demand) ?? "");
    if (!pool) return { state: "met", detail: "no pod is pending" };
    const wanted = request ? (request.awake ?? 1) : pool.scale.minAt(fleet.now);
    const { length } = pool.members.filter(({ name, state }) => state === "serving" && name === (request?.machine ?? name));
    return { state: length < wanted ? "waiting" : "met", detail: `${wanted} wanted, ${length} serving` };
  };
  return [...demands.values()]
    .filter(({ request }) => request?.awake !== 0 && request?.missedAt === undefined)
    .filter((demand) => only?.some((pool) => (poolOf(demand) ?? pool) === pool) ?? true)
    .map((demand) => ({
      cause: demand.cause,
      since: iso(demand.since),
      until: timeOf(demand.request?.until),
      machine: timed.get(demand.cause)?.machine,
      at: timeOf(demand.request?.at),
      ...judge(demand),
    }))
    .toSorted((a, b) => Number(b.state === "stopped") - Number(a.state === "stopped") || a.since.localeCompare(b.since));
}

/** Why a machine does or does not wake for a pod. Asks the cluster only about a pod that is not seen pending. Throws LO_UNKNOWN_POD. */
export async function explainPod(
  name: string,
  ports: Pick<Ports, "capacity" | "policy" | "scheduling">,
  signal: AbortSignal,
): Promise<WhyPod> {
  const says = (reason: WhyPod["reason"], answer: string) => ({ pod: name, reason, answer, others: [] });
  if (ports.policy.scale.size === 0) return says("unwatched", "No pool has scale: in lightsout.yaml, so no pod wakes a machine");
  const fleet = await ports.capacity.fleet();
  const { load } = fleet;
  if (!load) return says("unwatched", unread);
  const pod = podsToPlace(fleet, load).find((one) => one.name === name) ?? (await ports.scheduling.pod(name, signal));
  if (pod === undefined) throw new LightsoutError("LO_UNKNOWN_POD", `the cluster has no pod ${name}`, { hint: "kubectl get pods -A" });
  return typeof pod === "string"
    ? says("not-pending", `This pod does not wake a machine: ${pod}`)
    : whyPod(pod, fleet, load, planWakes(fleet, load, ports));
}

/** What sleep would have saved in the last days where trust is `observe`; `undefined` if no machine would have slept. */
export async function shadowOfSleep(
  { capacity, policy }: Pick<Ports, "capacity" | "policy">,
  days: number,
): Promise<SleepShadow | undefined> {
  if (policy.scale.size === 0) return undefined;
  const { members, now } = await capacity.fleet();
  const start = now - days * dayMs;
  const found = [...members.values()].flatMap(({ learned, name: machine, scale, watts: drawn }) => {
    const spans = (learned.wouldSleep ?? [])
      .map(({ from, to = now, ...span }) => ({ ...span, to, ms: to - Math.max(from, start) }))
      .filter(({ ms }) => ms > 0);
    if (!scale || spans.length === 0) return [];
    return {
      row: { machine, sleeps: spans.length, asleepMs: spans.reduce((total, { ms }) => total + ms, 0) },
      wattHours: sum(spans.map(({ ms, watts }) => watts && (Math.max(0, watts - (drawn?.standby ?? 0)) * ms) / 3_600_000)),
      waits: spans.flatMap(({ to, waits = [] }) => waits.map((wait) => ({ ...wait, machine, at: iso(to) }))),
    };
  });
  if (found.length === 0) return undefined;
  return {
    saved: saving(sum(found.map(({ wattHours }) => wattHours)), policy.watts.price),
    machines: found.map(({ row, wattHours }) => ({ ...row, saved: saving(wattHours, policy.watts.price) })),
    waits: found.flatMap(({ waits }) => waits).toSorted((a, b) => a.at.localeCompare(b.at)),
  };
}
