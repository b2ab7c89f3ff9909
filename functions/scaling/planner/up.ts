import { keepsGpuPodsOff } from "#adapters/cluster/port.ts";
import type { Load, Pod } from "#adapters/scheduling/port.ts";
import { humanDuration, milliseconds } from "#events";
import {
  type Fleet,
  isAwake,
  isSwitchedOn,
  type Member,
  neverSleeps,
  podsToPlace,
  takesPods,
  waitsForPerson,
  whyNotWoken,
} from "../../shared/fleet/fleet.ts";
import type { ScalingSources } from "../../shared/fleet/read-fleet.ts";
import type { Wake } from "../../shared/ports/capacity.ts";
import { airingCause, isAlike, minimumCause, openRequests } from "../../shared/records/scaling.ts";
import { createWattsBudget, peakWatts } from "../../shared/rules/watts.ts";
import { byCost, type Host, type Placement, type Placing, place, type Sleeper } from "../rules/placement.ts";
import { type PlannedMove, planMoves } from "./room.ts";
import { keepingOff, withoutTried } from "./tried.ts";

/** Which machines to wake now, and how that was decided. */
export interface Plan {
  readonly wakes: readonly Wake[];
  /** The moves that make room for pods which fit on no machine. */
  readonly moves: readonly PlannedMove[];
  /** The pending pods for which a Node in service has room, each with that Node. */
  readonly onServing: ReadonlyMap<string, string>;
  /** The pods that such a Node can take only after other pods run, because of their affinity or their topology spread. */
  readonly afterOthers: ReadonlyMap<string, string>;
  /** How the pending pods were placed. `placement.on` leaves out the pods in `onServing` and `afterOthers`. */
  readonly placing: Placing;
  readonly placement: Placement;
  /** The sleeping machines whose wake would exceed a power cap, each with the reason. */
  readonly vetoed: ReadonlyMap<string, string>;
}

type Planning = Pick<ScalingSources["ports"], "policy" | "scheduling">;

/**
 * A cause stops waking machines while this many of its wakes wait for approval. After a blackout every sleeping machine has lost power, so
 * every wake would ask.
 */
const maxQuestions = 3;
/** The planned wakes are one record, and NATS limits a record to 1 MiB. The remaining machines follow when these are in service. */
const maxAtOnce = 500;
const maxBytes = 500_000;

/** The causes that may not wake machines now, each with the reason. */
export function heldCauses({ demands, members }: Fleet): ReadonlyMap<string, string> {
  const asking = [...members.values()].flatMap(({ planned, run }) => (planned && waitsForPerson(run) ? planned.causes : []));
  const held = new Map<string, string>();
  for (const [cause, { length }] of Map.groupBy(asking, (cause) => cause)) {
    if (length >= maxQuestions) held.set(cause, `${length} of its wakes are waiting for an operator`);
  }
  for (const { cause, stopped } of demands.values()) if (stopped) held.set(cause, stopped.why);
  return held;
}

/**
 * Decides which machines to wake: those that are requested by name, then those for pending pods, then those that pools still lack. Reads
 * and changes nothing.
 *
 * @param only plans for this cause alone
 */
export function planWakes(fleet: Fleet, load: Load, { policy, scheduling }: Planning, only?: string): Plan {
  const choice = createChoice(fleet, policy, only);
  chooseRequested(choice, fleet);
  if (only === undefined) chooseUnableToSleep(choice, fleet);
  const placed = chooseForPods(choice, fleet, load, scheduling.selects);
  chooseForMoves(choice, placed.moves);
  chooseForPools(choice, fleet);
  chooseForAiring(choice, fleet, policy);
  return { wakes: withinOneRecord([...choice.chosen.values()], fleet), ...placed, vetoed: choice.vetoed };
}

type Choice = ReturnType<typeof createChoice>;

/** The machines that a plan has chosen so far. `wake` adds a machine if the power caps allow it, and returns whether it did. */
function createChoice(fleet: Fleet, policy: Planning["policy"], only: string | undefined) {
  const { demands, now } = fleet;
  const members = [...fleet.members.values()];
  const held = heldCauses(fleet);
  const counts = (cause: string) =>
    demands.has(cause) && !demands.get(cause)?.dormant && !held.has(cause) && (only === undefined || cause === only);
  const chosen = new Map<string, Wake>();
  const isFree = (member: Member) =>
    (member.state === "asleep" || member.state === "leaving") && !chosen.has(member.name) && whyNotWoken(member, now) === undefined;
  const budget = wattsBudgetOf(members, policy);
  const vetoed = new Map<string, string>();
  const admit = (machine: string) => {
    const veto = budget(machine);
    if (veto !== undefined) vetoed.set(machine, veto);
    return veto;
  };
  const wake = (member: Member | undefined, causes: readonly string[], why: string): boolean => {
    if (!member || !isFree(member) || admit(member.name) !== undefined) return false;
    chosen.set(member.name, { machine: member.name, causes, why });
    return true;
  };
  const requests = openRequests(demands, now).filter(({ cause }) => counts(cause));
  return { members, requests, chosen, vetoed, counts, isFree, admit, wake };
}

function chooseRequested({ requests, wake }: Choice, { members }: Fleet): void {
  for (const { cause, machine } of requests) if (machine !== undefined) wake(members.get(machine), [cause], "it was requested by name");
}

function chooseUnableToSleep({ members, wake }: Choice, { now }: Fleet): void {
  for (const member of members) {
    const why = whyItMustWake(member, now);
    if (why !== undefined) wake(member, [], why);
  }
}

/**
 * Places the pending pods, and the pods of unresponsive Nodes: first on machines in service, then on machines that are starting, then on
 * sleeping machines.
 */
function chooseForPods({ admit, chosen, counts, isFree, members, wake }: Choice, fleet: Fleet, load: Load, selects: Placing["selects"]) {
  const isOurs = (member: Member) => member.scale?.by === "lightsout" && isFree(member);
  const isComing = (member: Member) =>
    member.state === "serving"
      ? member.planned !== undefined
      : isAwake(member) || chosen.has(member.name) || (member.state === "leaving" && isOurs(member));
  const coming = members.filter(isComing).flatMap((member) => asPromised(member) ?? asHost(member));
  const sleepers = members.filter((member) => member.state === "asleep" && isOurs(member)).flatMap(asSleeper);
  const waiting = podsToPlace(fleet, load).filter(({ workload }) => counts(workload));
  const serving = waiting.length === 0 ? [] : servingIn(load, new Set(coming.map(({ template }) => template.node)));
  const around = { serving, coming, sleepers, nodes: withoutDisplaced(load, fleet), selects };
  const placing = { ...around, pods: withoutRefused(withoutTried(waiting, fleet), fleet, around), admit };
  const all = place(placing);
  const nodes = new Map(serving.map(({ machine, template }) => [machine, template.node]));
  const onServing = new Map<string, string>();
  const afterOthers = new Map<string, string>();
  const on = new Map<string, string>();
  for (const [pod, host] of all.on)
    (all.atOnce.has(pod) ? onServing : nodes.has(host) ? afterOthers : on).set(pod, nodes.get(host) ?? host);
  for (const { machine, why, workloads } of all.wakes) chosen.set(machine, { machine, causes: workloads, why });
  for (const [machine = "", placed] of Map.groupBy(placing.pods, ({ name }) => on.get(name))) {
    wake(fleet.members.get(machine), [...new Set(placed.map(({ workload }) => workload))], "it has not fallen asleep yet");
  }
  return { onServing, afterOthers, placing, placement: { ...all, on }, moves: planMoves(fleet, load, placing, all) };
}

function chooseForMoves({ members, wake }: Choice, moves: readonly PlannedMove[]): void {
  for (const { machine, pod, to } of moves) {
    for (const member of members.filter((one) => to.includes(one.machine.node))) {
      wake(member, [pod.workload], `it takes pods from ${machine}, to make room there for ${pod.name}`);
    }
  }
}

/** Removes the pods of unresponsive Nodes. Otherwise such a pod could block its own replacement, as with an anti-affinity within a zone. */
function withoutDisplaced({ nodes }: Load, { displaced }: Fleet): Load["nodes"] {
  if (displaced.length === 0) return nodes;
  const names = new Set(displaced.map(({ name }) => name));
  const emptied = new Map(nodes);
  for (const name of new Set(displaced.map(({ lostNode }) => lostNode))) {
    const node = nodes.get(name);
    if (node) emptied.set(name, { ...node, pods: node.pods.filter((pod) => !names.has(pod.name)) });
  }
  return emptied;
}

/**
 * If the scheduler does not use the room that Nodes in service have for a workload, one of the workload's pods is kept off those Nodes, so
 * that the plan wakes a machine for that pod.
 */
function withoutRefused(pods: readonly Pod[], { demands }: Fleet, around: Omit<Placing, "pods">): readonly Pod[] {
  const refused = pods.filter(({ workload }) => demands.get(workload)?.refused);
  if (refused.length === 0) return pods;
  const { on } = place({ ...around, pods, coming: [], sleepers: [] });
  const keepOff = keepingOff(around.serving.map(({ template }) => template.node));
  const groups = Map.groupBy(refused, ({ shape, workload }) => `${workload} ${shape.id}`).values();
  const keptOff = new Set(groups.flatMap((same) => (same.every(({ name }) => on.has(name)) ? same.slice(0, 1) : [])));
  return pods.map((pod) => (keptOff.has(pod) ? keepOff(pod) : pod));
}

/** The Nodes that accept pods now. The prefix `node/` keeps their names distinct from the names of machines. */
const servingIn = ({ nodes }: Load, except: ReadonlySet<string>): Host[] =>
  [...nodes].flatMap(([name, node]) => (takesPods(node) && !except.has(name) ? { machine: `node/${name}`, ...node } : []));

function chooseForPools({ chosen, counts, isFree, requests, wake }: Choice, { now, pools }: Fleet): void {
  for (const { members, name, scale } of pools.values()) {
    const minimum = { cause: minimumCause(name), pool: name, awake: scale.minAt(now) };
    for (const { awake = 0, cause } of [minimum, ...requests].filter((one) => one.pool === name && counts(one.cause))) {
      let lacking = awake - members.filter((member) => isAwake(member) || chosen.has(member.name)).length;
      for (const member of lacking > 0 ? cheapestFirst(members.filter(isFree)) : []) {
        if (lacking > 0 && wake(member, [cause], `pool ${name} needs ${awake} awake, and this machine costs the least`)) lacking -= 1;
      }
    }
  }
}

/** Chooses one machine at a time for a periodic wake, because nothing is waiting for these machines. */
function chooseForAiring({ counts, members, wake }: Choice, { now }: Fleet, policy: Planning["policy"]): void {
  if (!counts(airingCause) || policy.quietUntil(now) !== undefined || members.some(({ state }) => state === "waking")) return;
  for (const member of members.filter((one) => airingAt(one) <= now)) {
    if (wake(member, [airingCause], `it has been asleep for ${humanDuration(now - (member.learned.sleep?.at ?? now))}`)) return;
  }
}

function withinOneRecord(chosen: readonly Wake[], { wakes }: Fleet): Wake[] {
  let bytes = JSON.stringify(wakes).length;
  return chosen.slice(0, Math.max(0, maxAtOnce - Object.keys(wakes).length)).filter((wake) => {
    bytes += JSON.stringify(wake).length;
    return bytes <= maxBytes;
  });
}

/** Whether the machine counts towards the power caps. A machine in a recovery keeps its share while it is forced off. */
export const countsAsOn = (member: Member): boolean =>
  isAwake(member) || member.state === "returning" || (member.power?.state !== "off" && !isKnownOff(member));

/** Returns a function that counts a machine as on, or says which power cap that would exceed. */
export const wattsBudgetOf = (members: readonly Member[], policy: Planning["policy"]) =>
  createWattsBudget(
    policy.watts,
    members.map((member) => ({
      ...member.machine,
      most: peakWatts(member.machine.watts, member.watts?.most),
      isOn: countsAsOn(member) || keepsItsWatts(member),
    })),
  );

/** Places pods on the Nodes that take pods now, leaving out those in `except`. Returns the Node of each pod that fits. */
export function placeOnServing(
  pods: readonly Pod[],
  load: Load,
  except: ReadonlySet<string>,
  selects: Placing["selects"],
): Placement["on"] {
  if (pods.length === 0) return new Map();
  const { on } = place({ pods, serving: servingIn(load, except), coming: [], sleepers: [], nodes: load.nodes, selects });
  return new Map(on.entries().map(([pod, host]) => [pod, host.slice("node/".length)]));
}

/** When a sleeping machine is due for its periodic wake, which renews its certificates. */
export const airingAt = ({ entry, learned: { sleep }, scale }: Member): number =>
  entry.asleep && sleep && scale && scale.by !== "orders" ? sleep.at + milliseconds(scale.airing) : Number.POSITIVE_INFINITY;

/** A Node that was not deleted stays Ready for about a minute after its machine's shutdown. */
const staysReadyMs = 5 * 60_000;

function whyItMustWake({ learned: { sleep }, machine, node, power, run, scale, state }: Member, now: number): string | undefined {
  if (state !== "asleep" || run) return undefined;
  const isUp =
    node?.ready && power?.state === "on" && (sleep?.disturbed !== undefined || now - (sleep?.off?.at ?? sleep?.at ?? 0) > staysReadyMs);
  return isUp ? "it is on, and its Node is Ready" : neverSleeps(machine, scale);
}

/**
 * A control plane that is down keeps its share of the power caps, so that it can be powered on again. Without the cluster, no other machine
 * would go to sleep to make room.
 */
const keepsItsWatts = ({ entry, machine }: Member): boolean => machine.role === "control-plane" && entry.want !== "off";

/** The power state is polled only once a minute, so also trust a sleep that has seen its machine go off. */
const isKnownOff = (member: Member): boolean =>
  member.state === "asleep" && member.learned.sleep?.off !== undefined && !isSwitchedOn(member);

/** The free capacity that a machine has, or will have when it is in service. */
export function asHost({ entry, learned, name, node, state }: Member): Host[] {
  if (node && (state === "serving" || state === "leaving")) return [{ machine: name, ...node }];
  const template = learned.template ?? node?.template;
  // A restored Node offers nothing until its kubelet reports, and a pod that names the Node may be there before that.
  return template ? [{ machine: name, template, free: node?.pods.length && !entry.asleep ? node.free : template.room }] : [];
}

/** The capacity and the cost of a sleeping machine; empty if it has no template. */
export const asSleeper = ({ bootMs, isOffender, learned: { idleWatts, template, wakes = 0 }, machine, name, watts }: Member): Sleeper[] =>
  template ? [{ machine: name, template, watts: idleWatts ?? peakWatts(machine.watts, watts?.most), bootMs, wakes, isOffender }] : [];

/**
 * A Node's labels and devices may appear some time after a wake. Until that wake is judged, plan with the machine's saved template, so that
 * its pods wait instead of waking more machines.
 */
function asPromised({ learned: { template }, name, node, planned, state }: Member): Host | undefined {
  if (state !== "serving" || !node || !template || isAlike(template, node.template)) return undefined;
  return node.pods.some(({ workload }) => planned?.causes.includes(workload))
    ? undefined
    : { machine: name, template, free: template.room };
}

/**
 * The order in which machines are woken if any of them will do. Machines that are still on come first, and machines that accept no GPU pods
 * come last.
 */
export function cheapestFirst(members: readonly Member[]): Member[] {
  const isAside = ({ learned }: Member) => Number(keepsGpuPodsOff(learned.template));
  const isOn = ({ state }: Member) => Number(state === "leaving");
  return members
    .flatMap((member) => asSleeper(member).map((cost) => ({ member, cost })))
    .toSorted((a, b) => isAside(a.member) - isAside(b.member) || isOn(b.member) - isOn(a.member) || byCost(a.cost, b.cost))
    .map(({ member }) => member);
}
