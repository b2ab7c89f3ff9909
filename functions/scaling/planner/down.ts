import type { Load, Scheduling } from "#adapters/scheduling/port.ts";
import { type AgeTimers, agesIn, bmcFailureText, type Clock, cached, explain, humanDuration, milliseconds, minuteMs } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import {
  type Fleet,
  isInService,
  isSleep,
  type Member,
  neverSleeps,
  otherScaler,
  type Pool,
  waitsForPerson,
} from "../../shared/fleet/fleet.ts";
import { backoffOf, openRequests, wornBy } from "../../shared/records/scaling.ts";
import { whyLapsed } from "../../shared/rules/drill.ts";
import { keptForMoves } from "./room.ts";
import { cheapestFirst, type Plan, placeOnServing } from "./up.ts";

/** Why a machine stays awake, or in how many milliseconds it falls asleep. */
export type IdleVerdict = { readonly stays: string } | { readonly inMs: number; readonly why: string; readonly drain: boolean };

/** How many machines are drained for sleep together, and how many fall asleep together. */
const maxAtOnce = 10;
/** How often the machines to drain are chosen. Choosing is costly: it computes a placement for each candidate. */
const chooseEveryMs = 30_000;

/** A machine is not put to sleep if it has a timed wake within this time. */
const wantedSoonMs = 10 * 60_000;

/** A sleep that is shorter than a few boots costs more than it saves. */
export const idleMs = ({ bootMs, scale }: Member): number => Math.max(milliseconds(scale?.idle ?? "10m"), 3 * bootMs);

/** How many more sleeps may begin now. */
export const sleepsLeft = ({ members }: Fleet): number =>
  Math.max(
    0,
    maxAtOnce - [...members.values()].filter(({ run }) => isSleep(run) && !waitsForPerson(run) && run?.guard === undefined).length,
  );

/**
 * Returns a function that decides, for every machine in service in a pool that scales, whether it stays awake or when it sleeps. This is
 * only a proposal: the `sleep` runbook checks everything again.
 *
 * @param drills whether a machine must have passed a drill before it sleeps
 */
export function createIdleJudge(ports: Pick<Ports, "scheduling" | "storage">, clock: Clock, drills: boolean, timers: AgeTimers = {}) {
  const unneeded = agesIn(clock, timers);
  const storageNodes = createStorageReader(ports, clock, 5 * minuteMs);
  let drainable = { at: Number.NEGATIVE_INFINITY, names: new Set<string>() };

  return (fleet: Fleet, load: Load, plan: Plan): ReadonlyMap<string, IdleVerdict> => {
    // The storage is read in the background, because a slow answer must not delay the scaler, which also wakes machines.
    void storageNodes.refresh();
    const storage = storageNodes.last();
    const verdicts = new Map<string, IdleVerdict>();
    const serving = [...fleet.members.values()].filter(({ scale, state }) => scale && state === "serving");
    const requested = requestedByName(fleet);
    const awaited = awaitedPods(fleet, plan);
    for (const member of serving) {
      const stays =
        whyItStays(member, fleet.now, storage, drills) ??
        (member.scale?.by === "autoscaler" ? "cluster-autoscaler decides when it sleeps" : undefined) ??
        requested.get(member.name) ??
        awaited.get(member.machine.node);
      if (stays !== undefined) verdicts.set(member.name, { stays });
    }
    const free = serving.filter(({ name }) => !verdicts.has(name));
    if (clock.mono() - drainable.at >= chooseEveryMs)
      drainable = { at: clock.mono(), names: chooseDrainable(free, fleet, load, drainable.names, ports.scheduling) };
    const isUnneeded = (member: Member) => !awaited.has(member.machine.node) && (isEmpty(member) || drainable.names.has(member.name));
    const age = unneeded(serving.filter(isUnneeded).map(({ name }) => name));
    const inMs = (member: Member) => Math.max(0, idleMs(member) - age(member.name));
    for (const member of free.filter((one) => !isUnneeded(one))) verdicts.set(member.name, { stays: whatItRuns(member) });

    for (const pool of fleet.pools.values()) {
      const idle = pool.members.filter(({ name, state }) => state === "serving" && !verdicts.has(name));
      for (const [name, verdict] of keepMinimum(pool, idle, inMs)) verdicts.set(name, verdict);
    }
    return verdicts;
  };
}

const isEmpty = ({ node }: Member) => node?.pods.length === 0;

/** Names one pod that keeps the machine awake. Keeps naming the same pod while it runs, because every new text is a write to the store. */
function whatItRuns({ learned, node, scale }: Member): string {
  const pods = node?.pods ?? [];
  const unmovable = scale?.drain ? pods.filter((pod) => pod.unmovable) : [];
  const remedy = !scale?.drain && pods.every((pod) => !pod.unmovable) ? ". To move such pods to other machines, set scale.drain" : "";
  const texts = (unmovable.length > 0 ? unmovable : pods).map(
    (pod) => `it runs ${pod.name}${unmovable.length > 0 ? `, which cannot move: ${pod.unmovable}` : remedy}`,
  );
  return texts.find((text) => text === learned.stays) ?? texts[0] ?? "it runs pods";
}

/** Why each storage node stays awake, or one reason for all Nodes while that is unknown. */
export type StorageNodes = ReadonlyMap<string, string> | string;

/** Keeps the last answer about the storage nodes. `refresh` asks again if that answer is older than `everyMs`. */
export function createStorageReader(
  { storage }: Pick<Ports, "storage">,
  clock: Clock,
  everyMs: number,
): { readonly refresh: () => Promise<void>; readonly last: () => StorageNodes } {
  let last: StorageNodes = new Map();
  const read = async () => {
    last = await storage.nodes().catch((error: unknown) => `it is unknown whether it is a storage node: ${explain(error)}`);
  };
  return { refresh: cached(clock, read, everyMs), last: () => last };
}

function requestedByName({ demands, now }: Fleet): ReadonlyMap<string, string> {
  const reasons = new Map<string, string>();
  for (const { cause, machine, until } of openRequests(demands, now, wantedSoonMs)) {
    if (machine) reasons.set(machine, `${cause} needs it, until ${new Date(until).toISOString()}`);
  }
  return reasons;
}

/** The Nodes that have room for the pods of an unresponsive Node or of a move, each with the reason to stay awake. */
function awaitedPods({ displaced }: Fleet, { afterOthers, moves, onServing }: Plan): ReadonlyMap<string, string> {
  const reasons = new Map(keptForMoves(moves));
  for (const { lostNode, name } of displaced) {
    const node = onServing.get(name) ?? afterOthers.get(name);
    if (node !== undefined) reasons.set(node, `it has the room for ${name}, whose Node ${lostNode} is not responding`);
  }
  return reasons;
}

/** Why a machine in service may not sleep, even if nothing needs it. */
export function whyItStays(member: Member, now: number, storage: StorageNodes, drills: boolean): string | undefined {
  const { drill, learned, machine, node, observed, power, run, scale } = member;
  const until = [learned.keptAwake, backoffOf(learned, "sleep", now)].find((one) => one && one.until > now);
  const reasons = [
    neverSleeps(machine, scale),
    typeof storage === "string" ? storage : storage.get(machine.node),
    // With trust `observe` no drill can run, and operators want to see what sleep would save before they raise the trust.
    drills && !observed && whyLapsed(machine, drill, power?.bmc?.identity),
    member.restricted,
    scale?.by === "orders" && otherScaler(scale),
    node?.staysAwake && "its Node is annotated scale-down-disabled",
    run && `${run.function} (run ${run.run}) is in progress`,
    power?.silent && `${bmcFailureText(power.silent)}, so it could not be woken again`,
    wornBy(learned, scale, now),
    until && `${until.why}, until ${new Date(until.until).toISOString()}`,
  ];
  return reasons.find((reason) => typeof reason === "string");
}

/**
 * The machines whose pods all have room on machines that stay awake. Machines that were chosen earlier come first, so that their idle
 * timers keep running.
 */
function chooseDrainable(
  free: readonly Member[],
  { members }: Fleet,
  load: Load,
  earlier: ReadonlySet<string>,
  { selects }: Scheduling,
): Set<string> {
  const podsOf = ({ node }: Member) => node?.pods ?? [];
  const going = [...free.filter((one) => podsOf(one).length === 0), ...members.values().filter(({ state }) => state === "leaving")];
  const rank = (member: Member) => (earlier.has(member.name) ? 0 : podsOf(member).length);
  const candidates = free
    .filter((one) => one.scale?.drain && !one.observed && podsOf(one).length > 0 && podsOf(one).every(({ unmovable }) => !unmovable))
    .toSorted((a, b) => rank(a) - rank(b) || b.name.localeCompare(a.name));
  const names = new Set<string>();
  for (const member of candidates.slice(0, 5 * maxAtOnce)) {
    const pods = [...going, member].flatMap(podsOf);
    const except = new Set([...going, member].map(({ machine }) => machine.node));
    if (placeOnServing(pods, load, except, selects).size < pods.length) continue;
    going.push(member);
    if (names.add(member.name).size === maxAtOnce) break;
  }
  return names;
}

/** Lets as many of a pool's idle machines sleep as its minimum allows. */
function keepMinimum({ members, minimum, name }: Pool, idle: readonly Member[], inMs: (member: Member) => number): [string, IdleVerdict][] {
  const spare = members.filter(isInService).length - minimum;
  // Machines with trust `observe` do not really sleep. They come last, so that they do not keep another machine awake.
  const inOrder = cheapestFirst(idle)
    .toReversed()
    .toSorted((a, b) => Number(a.observed) - Number(b.observed) || Number(isEmpty(b)) - Number(isEmpty(a)) || inMs(a) - inMs(b));
  return inOrder.map((member, index) => {
    if (index >= spare) return [member.name, { stays: `pool ${name} keeps ${minimum} awake` }];
    const why = `${isEmpty(member) ? "it was empty" : "other machines had room for its pods"} for ${humanDuration(idleMs(member))}`;
    return [member.name, { inMs: inMs(member), why, drain: !isEmpty(member) }];
  });
}
