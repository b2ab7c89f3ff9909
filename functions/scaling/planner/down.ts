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
import { chooseSurplus, isWellUsed, mayBeDrained, type Standing } from "./surplus.ts";
import { cheapestFirst, type Plan } from "./up.ts";

/** Why a machine stays awake, or in how many milliseconds it falls asleep. */
export type IdleVerdict = { readonly stays: string } | { readonly inMs: number; readonly why: string; readonly drain: boolean };

interface Judgement {
  readonly verdicts: ReadonlyMap<string, IdleVerdict>;
  /** The machines that new pods should avoid. `undefined` until it is known which machines are storage nodes. */
  readonly toTaint: ReadonlySet<string> | undefined;
}

/** How many machines fall asleep together. */
const maxAtOnce = 10;
/** How often the surplus is chosen. Choosing is costly: it finds room for the pods of each candidate. */
const chooseEveryMs = 30_000;
/** With `consolidate`, a surplus machine gets this long to become empty by itself. */
const moveAfterMs = 60 * minuteMs;

/** A machine is not put to sleep if it has a timed wake within this time. */
const wantedSoonMs = 10 * 60_000;

/** A sleep that is shorter than a few boots costs more than it saves. */
export const idleMs = ({ bootMs, scale }: Member): number => Math.max(milliseconds(scale?.idle ?? "10m"), 3 * bootMs);

const isEmpty = ({ node }: Member): boolean => node?.pods.length === 0;
const isConsolidating = (member: Member): boolean => member.scale?.consolidate === true && !isEmpty(member);
/** How long a machine must be unneeded before it sleeps. */
export const unneededMs = (member: Member): number => Math.max(idleMs(member), isConsolidating(member) ? moveAfterMs : 0);
/** The wait for a move has its own timer, so that it does not count as time in which the machine was empty. */
const timerOf = (member: Member): string => (isConsolidating(member) ? `${member.name} with pods` : member.name);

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
  const standingsOf = createSurplusChooser(clock, ports.scheduling);

  return (fleet: Fleet, load: Load, plan: Plan): Judgement => {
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
        whyDrainWouldFail(member) ??
        requested.get(member.name) ??
        awaited.get(member.machine.node);
      if (stays !== undefined) verdicts.set(member.name, { stays });
    }
    const free = serving.filter(({ name }) => !verdicts.has(name));
    const keptForNow = serving.filter((member) => verdicts.has(member.name) && !staysForGood(member, storage));
    const standings = standingsOf(fleet, load, free, keptForNow);
    const isSurplus = ({ name }: Member) => standings.get(name) === "surplus";
    const isUnneeded = (member: Member) =>
      !awaited.has(member.machine.node) && (isEmpty(member) || (isSurplus(member) && mayBeDrained(member)));
    const age = unneeded(serving.filter(isUnneeded).map(timerOf));
    const inMs = (member: Member) => Math.max(0, unneededMs(member) - age(timerOf(member)));
    const needed = free.filter((one) => !isUnneeded(one));
    for (const member of needed) verdicts.set(member.name, { stays: whatItRuns(member, standings.get(member.name)) });

    for (const pool of fleet.pools.values()) {
      const idle = pool.members.filter(({ name, state }) => state === "serving" && !verdicts.has(name));
      for (const [name, verdict] of keepMinimum(pool, idle, inMs)) verdicts.set(name, verdict);
    }
    const surplus = [...needed.filter(isSurplus), ...free.filter(({ name }) => "inMs" in (verdicts.get(name) ?? {}))];
    return { verdicts, toTaint: storage === notReadYet ? undefined : machinesToTaint(surplus, fleet) };
  };
}

/** A pod that the scheduler has refused elsewhere would wake its machine again after each drain, and be down until then. */
function whyDrainWouldFail({ learned: { refusedElsewhere }, node }: Member): string | undefined {
  const workload = refusedElsewhere?.find((refused) => node?.pods.some((pod) => pod.workload === refused));
  return workload && `it runs ${workload}, which the scheduler did not place on other machines that had room`;
}

const staysForGood = ({ machine, node, scale }: Member, storage: StorageNodes): boolean =>
  neverSleeps(machine, scale) !== undefined || node?.staysAwake === true || (typeof storage !== "string" && storage.has(machine.node));

function machinesToTaint(surplus: readonly Member[], { members }: Fleet): Set<string> {
  // A machine keeps its taint while it falls asleep. Otherwise it would attract pods just before its cordon.
  const leaving = members.values().filter(({ node, run }) => node?.isSurplus && isSleep(run));
  return new Set([...surplus, ...leaving].flatMap(({ name, observed, scale }) => (scale?.consolidate && !observed ? name : [])));
}

/** Returns a function that chooses the surplus among the machines that are `free` to sleep, at most once in `chooseEveryMs`. */
function createSurplusChooser(clock: Clock, { selects }: Scheduling) {
  let standings: ReadonlyMap<string, Standing> = new Map();
  let chosenAt = Number.NEGATIVE_INFINITY;
  return (fleet: Fleet, load: Load, free: readonly Member[], keptForNow: readonly Member[]): ReadonlyMap<string, Standing> => {
    if (clock.mono() - chosenAt < chooseEveryMs) return standings;
    const ours = standings.keys().filter((name) => standings.get(name) === "surplus");
    // The taints carry the choice over a restart, and to the next leader.
    const tainted = free.flatMap(({ name, node }) => (node?.isSurplus ? name : []));
    const earlier = [...new Set([...ours, ...tainted])];
    const busy = free.filter((one) => !isEmpty(one));
    standings = chooseSurplus({ fleet, load, busy, empty: free.filter(isEmpty), keptForNow, earlier, selects });
    chosenAt = clock.mono();
    return standings;
  };
}

const standingTexts: Readonly<Record<Standing, string>> = {
  surplus: ". New pods are steered to other machines",
  "no-room": ". Its pods do not all fit on the machines that stay awake",
  costlier: ". Moving its pods would keep a machine awake that draws more",
  minimum: ". It is needed for its pool's minimum",
};

/** Continues the sentence "it runs <pod>" for a machine whose pods could all be evicted. */
function whyPodsStay({ node, scale }: Member, standing: Standing | undefined): string {
  if (!scale?.consolidate && !scale?.drain) return ". To move such pods to other machines, set scale.consolidate";
  if (scale.consolidate && node && isWellUsed(node)) return ", and is more than half used";
  return standing && standing !== "surplus" ? standingTexts[standing] : "";
}

/** Names one pod that keeps the machine awake. Keeps naming the same pod while it runs, because every new text is a write to the store. */
function whatItRuns(member: Member, standing: Standing | undefined): string {
  const { learned, node, scale } = member;
  const pods = node?.pods ?? [];
  const unmovable = pods.filter((pod) => pod.unmovable);
  const reason = unmovable.length === 0 ? whyPodsStay(member, standing) : "";
  const steering = scale?.consolidate && standing === "surplus" ? standingTexts.surplus : "";
  const texts =
    unmovable.length > 0 && (scale?.consolidate || scale?.drain)
      ? unmovable.map((pod) => `it runs ${pod.name}, which cannot move: ${pod.unmovable}${steering}`)
      : pods.map((pod) => `it runs ${pod.name}${reason}${steering}`);
  return texts.find((text) => text === learned.stays) ?? texts[0] ?? "it runs pods";
}

/** Why each storage node stays awake, or one reason for all Nodes while that is unknown. */
export type StorageNodes = ReadonlyMap<string, string> | string;

const notReadYet: StorageNodes = new Map();

/** Keeps the last answer about the storage nodes. `refresh` asks again if that answer is older than `everyMs`. */
export function createStorageReader(
  { storage }: Pick<Ports, "storage">,
  clock: Clock,
  everyMs: number,
): { readonly refresh: () => Promise<void>; readonly last: () => StorageNodes } {
  let last = notReadYet;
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

/** Lets as many of a pool's idle machines sleep as its minimum allows. */
function keepMinimum({ members, minimum, name }: Pool, idle: readonly Member[], inMs: (member: Member) => number): [string, IdleVerdict][] {
  const spare = members.filter(isInService).length - minimum;
  // Machines with trust `observe` do not really sleep. They come last, so that they do not keep another machine awake.
  const inOrder = cheapestFirst(idle)
    .toReversed()
    .toSorted((a, b) => Number(a.observed) - Number(b.observed) || Number(isEmpty(b)) - Number(isEmpty(a)) || inMs(a) - inMs(b));
  return inOrder.map((member, index) => {
    if (index >= spare) return [member.name, { stays: `pool ${name} keeps ${minimum} awake` }];
    const why = `${isEmpty(member) ? "it was empty" : "other machines had room for its pods"} for ${humanDuration(unneededMs(member))}`;
    return [member.name, { inMs: inMs(member), why, drain: !isEmpty(member) }];
  });
}
