import { cordonedByUs, type PodIdentity, podName } from "#adapters/cluster/port.ts";
import type { BoundPod, Load, PendingPod } from "#adapters/scheduling/port.ts";
import { listed, RefusedError, type Step } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { Fleet } from "../../shared/fleet/fleet.ts";
import { type MoveAttempt, maxAttempts } from "../../shared/records/moves.ts";
import { roomWithout } from "../planner/in-the-way.ts";
import { failedAttempts, isRuledOut, openAttempts, whyNoEvictions, whyNotEvicted } from "../planner/room.ts";
import { placeOnServing } from "../planner/up.ts";
import { whyNot } from "../rules/fit.ts";

type Request = Pick<MoveAttempt, "evicts" | "machine" | "pod">;

/** A move as its run found it. */
type Began = Pick<MoveAttempt, "at" | "run" | keyof Request> & {
  readonly node: string;
  /** The workload of the pending pod. */
  readonly cause: string;
  /** The workload of each pod in `evicts`. */
  readonly workloads: readonly string[];
  /** How many pods of those workloads will be on other Nodes after the move. */
  readonly expected: number;
  /** The pending pods that fit into the room. The scheduler decides which of them gets it. */
  readonly waiting: readonly string[];
};

/** Limits the size of the journal. */
const maxWaiting = 100;
/** A disruption budget may allow the next eviction only when the previous pod's replacement is Ready. These rounds take five minutes. */
const maxRounds = 20;

function loadOf({ scheduling }: Ports): Load {
  const load = scheduling.seen();
  if (!load) throw new RefusedError("the cluster's pods and Nodes cannot be read", { hint: "lightsout doctor" });
  return load;
}

const countElsewhere = ({ nodes }: Load, own: string, workloads: readonly string[]): number =>
  [...nodes].flatMap(([name, { pods }]) => (name === own ? [] : pods.filter(({ workload }) => workloads.includes(workload)))).length;

/**
 * Refuses unless the move is still allowed, needed and possible.
 *
 * @param left the pods that have not been evicted yet
 */
function requirePossible({ evicts, machine, pod: name }: Request, left: readonly string[], { members }: Fleet, ports: Ports) {
  const { selects } = ports.scheduling;
  const load = loadOf(ports);
  const member = members.get(machine);
  if (!member?.node?.ready) throw new RefusedError(`the Node of ${machine} is not Ready`);
  const forbidden = whyNoEvictions(member);
  if (forbidden !== undefined) throw new RefusedError(`no pods may be evicted from ${machine}: ${forbidden}`);
  const pod = load.pending.find((one) => one.name === name);
  if (!pod) throw new RefusedError(`${name} is no longer pending`);

  const { node } = member;
  const inTheWay = node.pods.filter((other) => evicts.includes(other.name));
  const room = roomWithout(node, inTheWay, selects);
  const fits = ({ shape }: PendingPod): boolean => whyNot(shape, node.template, room, selects) === undefined;
  if (!fits(pod)) throw new RefusedError(`${name} would no longer fit on ${machine}`);
  // A pod without a successor is already terminating, as after a crash that followed its eviction.
  const moving = inTheWay.filter((other) => left.includes(other.name) && !other.noSuccessor);
  const placed = placeOnServing(moving, load, new Set([node.template.node]), selects);
  for (const other of moving) {
    const why = whyNotEvicted(other, pod) ?? (placed.has(other.name) ? undefined : "no other machine in service has room");
    if (why !== undefined) throw new RefusedError(`${other.name} cannot move: ${why}`);
  }
  return { fits, load, moving, node, pod };
}

/** Checks the scaler's proposal, which may be out of date or a repeat. */
export async function readMove(request: Request, run: string, ports: Ports): Promise<Began> {
  const { evicts, machine } = request;
  const fleet = await ports.capacity.fleet();
  const { fits, load, moving, node, pod } = requirePossible(request, evicts, fleet, ports);
  if (moving.length < evicts.length) throw new RefusedError(`the pods on ${machine} have changed since the move was planned`);
  const failed = failedAttempts(fleet, load).get(pod.workload) ?? [];
  const since = fleet.demands.get(pod.workload)?.since ?? fleet.now;
  const wasTried = (other: BoundPod): boolean => isRuledOut(other, machine, failed, since, fleet.now);
  if (moving.some(wasTried) || openAttempts(fleet).some((other) => other.pod === pod.name && other.run !== run)) {
    throw new RefusedError(`another run has already tried to make room for ${pod.name}`);
  }
  const workloads = moving.map(({ workload }) => workload);
  const waiting = load.pending.values().filter((other) => !workloads.includes(other.workload) && fits(other));
  return {
    ...{ run, machine, at: fleet.now, node: node.template.node, pod: pod.name, cause: pod.workload, workloads },
    evicts: moving.map(({ name }) => name),
    expected: countElsewhere(load, node.template.node, workloads) + moving.length,
    waiting: [...waiting.take(maxWaiting).map(({ name }) => name)],
  };
}

/** Adds to the record of the move. `undefined` removes the record, because the move has helped. */
export async function recordMove(move: Began, change: Partial<MoveAttempt> | undefined, { capacity }: Ports): Promise<void> {
  const { at, cause, evicts, machine, pod, run } = move;
  await capacity.changeMoves(cause, (all) => {
    const others = all.filter((one) => one.run !== run);
    const own = all.find((one) => one.run === run);
    // This check is part of the compare-and-set, so it also holds if two instances have planned different moves for one pod.
    if (change?.hasEvicted && others.some((one) => one.pod === pod && one.hasEvicted)) {
      throw new RefusedError(`another run has already evicted pods for ${pod}`);
    }
    return change ? [...others, { at, evicts, machine, pod, run, ...own, ...change }].slice(-maxAttempts) : others;
  });
}

/** Identifies the pods, and tries their evictions as dry runs. Refuses unless all can go, because a part of the room helps nobody. */
export async function findEvictable(move: Began, step: Step, ports: Ports): Promise<readonly PodIdentity[]> {
  const { evicts, machine, workloads } = move;
  const read = async (signal: AbortSignal) => {
    const previews = await ports.cluster.previewDrain(machine, signal);
    const pods = (await ports.cluster.podsWithOwners(machine, signal)).filter((pod) => evicts.includes(podName(pod)));
    return pods.map(({ hasOneNode, name, namespace, uid }) => {
      const preview = previews.find(({ pod }) => pod === podName({ name, namespace }));
      return { name, namespace, uid, is: hasOneNode || !preview ? "stays" : preview.is };
    });
  };
  const pods = await step.read("check the disruption budgets", read, { timeout: "2m", brief: true });
  const kept = pods.filter(({ is }) => is !== "evictable");
  if (kept.length === 0) return pods;
  const protects = kept.flatMap((pod) => workloads[evicts.indexOf(podName(pod))] ?? []);
  await step.run("record the protected pods", () => recordMove(move, { protects }, ports));
  const reasons = kept.map((pod) =>
    pod.is === "protected" ? `a PodDisruptionBudget protects ${podName(pod)}` : `${podName(pod)} cannot be moved`,
  );
  throw new RefusedError(listed(reasons));
}

/** Evicts the pods. An eviction names the pod's uid, so a repeat after a crash cannot hit a replacement. */
export async function evictAll(move: Began, pods: readonly PodIdentity[], step: Step, ports: Ports): Promise<void> {
  const { machine, run } = move;
  let left = pods;
  const evict = async (signal: AbortSignal) => {
    const node = await ports.cluster.node(machine, signal);
    if (!node || cordonedByUs(node, ports.inventory.site) !== run) throw new RefusedError(`someone else changed the cordon of ${machine}`);
    requirePossible(move, left.map(podName), await ports.capacity.fleet(), ports);
    await recordMove(move, { hasEvicted: true }, ports);
    const refused: (PodIdentity & { readonly why: string })[] = [];
    for (const pod of left) {
      const why = await ports.cluster.evict(machine, pod, signal);
      if (why !== undefined) refused.push({ ...pod, why });
    }
    return refused;
  };
  for (let round = 1; ; round += 1) {
    const name = round === 1 ? "evict the pods in the way" : `evict the remaining pods ${round}`;
    const refused = await step.run(name, evict, { guarded: true, timeout: "2m", planned: [] });
    if (refused.length === 0) return;
    if (round === maxRounds) throw new RefusedError(`could not evict ${listed(refused.map((pod) => `${podName(pod)} (${pod.why})`))}`);
    left = refused;
    await step.sleep(`wait before eviction ${round + 1}`, "15s");
  }
}

/** Waits until no replacement can land on the machine. Gives up in the end, because a pod without a Node is worse than a useless move. */
export async function untilReplaced(move: Began, areAllEvicted: boolean, step: Step, ports: Ports): Promise<void> {
  const { evicts, expected, machine, node, workloads } = move;
  const until = (name: string, within: "1m" | "10m", test: (load: Load, signal: AbortSignal) => Promise<boolean> | boolean) => {
    // If the machine fails, its recovery must not wait for this run.
    const probe = async (signal: AbortSignal): Promise<boolean> =>
      !loadOf(ports).nodes.get(node)?.ready || (await test(loadOf(ports), signal));
    return step.until(name, probe, { every: "2s", within, planned: true });
  };
  const areGone = async (_: Load, signal: AbortSignal): Promise<boolean> =>
    !(await ports.cluster.pods(machine, signal)).some((pod) => evicts.includes(podName(pod)));
  if (areAllEvicted) {
    // A StatefulSet creates the replacement only when the old pod is gone.
    await until("the evicted pods are gone", "10m", areGone);
    // This wait is short, because a workload that was scaled down meanwhile never reaches the number.
    await until("the replacements are scheduled", "1m", (load) => countElsewhere(load, node, workloads) >= expected);
  }
  await until("no replacement is pending", "10m", ({ pending }) => !pending.some(({ workload }) => workloads.includes(workload)));
}

/** Refuses if the pod still waits, unless the scheduler has given the room to another pod that had been waiting for it. */
export async function untilRoomIsUsed({ evicts, machine, node, pod, waiting }: Began, step: Step, ports: Ports): Promise<void> {
  const isUsed = async (): Promise<boolean> => {
    const { nodes, pending } = loadOf(ports);
    return !pending.some(({ name }) => name === pod) || nodes.get(node)?.pods.some(({ name }) => waiting.includes(name)) === true;
  };
  if (await step.until("the pending pod is scheduled", isUsed, { every: "2s", within: "2m", planned: true })) return;
  throw new RefusedError(`the scheduler did not put ${pod} on ${machine} after the eviction of ${listed(evicts)}`);
}
