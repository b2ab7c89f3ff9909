// Decides for which pending pods Lightsout makes room, and which pods it may evict for them.
import type { BoundPod, Load, PendingPod, Pod } from "#adapters/scheduling/port.ts";
import { type Fleet, isInService, type Member, neverSleeps, otherScaler } from "../../shared/fleet/fleet.ts";
import { isPaused, type MoveAttempt } from "../../shared/records/moves.ts";
import { toleratesCordon } from "../rules/fit.ts";
import { byText } from "../rules/packing.ts";
import { type Placement, type Placing, place } from "../rules/placement.ts";
import { createHostFinder } from "./in-the-way.ts";
import { afterMoves, effortFor, findMoves, type Move } from "./moves.ts";
import { keepingOff } from "./tried.ts";

export interface PlannedMove extends Move {
  /** The Nodes that have room for the evicted pods, or will have once they are in service. */
  readonly to: readonly string[];
  /** Whether the pods can be evicted now. */
  readonly isReady: boolean;
}

/** No pod is evicted for a workload that has waited less than this, because terminating pods or a preemption may still make room. */
const graceMs = 45_000;

/** Why no pod is evicted from this machine to make room. */
export function whyNoEvictions({ machine, node, observed, restricted, scale }: Member): string | undefined {
  const reasons = [
    neverSleeps(machine, scale),
    otherScaler(scale),
    !scale?.consolidate && !scale?.drain && `pool ${machine.pool} does not set scale.consolidate`,
    restricted,
    observed && "its trust is observe",
    node?.staysAwake && "its Node is annotated scale-down-disabled",
  ];
  return reasons.find((reason) => typeof reason === "string");
}

export const isMovable = ({ unmovable }: BoundPod): boolean => unmovable === undefined;

/** Why a pod is not evicted for this pending pod. */
export function whyNotEvicted(other: BoundPod, pod: PendingPod): string | undefined {
  if (other.unmovable !== undefined) return other.unmovable;
  if ((other.priority ?? 0) > (pod.priority ?? 0)) return "it has a higher priority";
  if (other.workload === pod.workload) return "it belongs to the same workload";
  if (toleratesCordon(other.shape)) return "it tolerates a cordon, so it could return at once";
  if (other.hasComplexClaim) return "its claims may not be available on another machine";
  return other.noSuccessor && "it is terminating, or tolerates the loss of its Node";
}

/** The attempts that have ended, although their pods are still pending, by workload. */
export function failedAttempts({ demands, open }: Fleet, load: Load): ReadonlyMap<string, readonly MoveAttempt[]> {
  const pending = new Set(load.pending.map(({ name }) => name));
  const failed = new Map<string, readonly MoveAttempt[]>();
  for (const { cause, moves } of demands.values()) {
    if (moves)
      failed.set(
        cause,
        moves.filter(({ pod, run }) => pending.has(pod) && !open.has(run)),
      );
  }
  return failed;
}

export const openAttempts = ({ demands, open }: Fleet): MoveAttempt[] =>
  [...demands.values()].flatMap(({ moves = [] }) => moves.filter(({ run }) => open.has(run)));

/** Whether earlier attempts for a workload rule out the eviction of this pod for now. */
export function isRuledOut(other: Pod, machine: string, failed: readonly MoveAttempt[], since: number, now: number): boolean {
  const concerns = (attempt: MoveAttempt): boolean => attempt.protects?.includes(other.workload) ?? attempt.machine === machine;
  return failed.some((attempt) => attempt.hasEvicted || (concerns(attempt) && isPaused(attempt, since, now)));
}

/**
 * The pending pods that fit on no machine, awake or asleep, in the scheduler's order. Workloads for which the scheduler has not used free
 * room are left out, because more room would not help them.
 */
export function podsWithoutRoom(fleet: Fleet, load: Load, { pods, selects }: Placing, { on, wakes }: Placement): PendingPod[] {
  if (on.size === pods.length) return [];
  const { demands, members } = fleet;
  const unplaced = new Set(pods.flatMap(({ name }) => (on.has(name) ? [] : name)));
  for (const { pod } of openAttempts(fleet)) unplaced.delete(pod);
  const woken = new Set(wakes.map(({ machine }) => machine));
  const asleep = [...members.values()].flatMap(({ learned: { template }, name, state }) =>
    state === "asleep" && template && !woken.has(name) ? { machine: name, template, free: template.room } : [],
  );
  const findAsleep = createHostFinder(asleep, 1, selects, effortFor(members.size));
  // The finder ignores affinities, so a sleeping machine that seems to fit proves nothing for such a pod.
  const fitsSleeper = ({ shape }: Pod): boolean => !shape.near && !shape.spread && findAsleep(shape).length > 0;
  const isPredictable = ({ workload }: Pod): boolean => !demands.get(workload)?.refused && !demands.get(workload)?.tried;
  const since = ({ workload }: Pod): number => demands.get(workload)?.since ?? 0;
  return load.pending
    .filter((pod) => unplaced.has(pod.name) && isPredictable(pod) && !fitsSleeper(pod))
    .sort((a, b) => (b.priority ?? 0) - (a.priority ?? 0) || since(a) - since(b) || byText(a.name, b.name));
}

/** The cluster once the planned wakes are done. Its pods are those that have a place, including the pods that open runs will evict. */
export function afterWakes(fleet: Fleet, { admit: _, ...placing }: Placing, { on, vetoed, wakes }: Placement): Placing {
  const woken = new Set(wakes.map(({ machine }) => machine));
  const starting = placing.sleepers.filter(({ machine }) => woken.has(machine));
  const leaving = openAttempts(fleet).flatMap(({ evicts, machine }) => {
    const node = fleet.members.get(machine)?.node;
    return node?.pods.filter(({ name, noSuccessor }) => evicts.includes(name) && !noSuccessor).map(keepingOff([node.template.node])) ?? [];
  });
  return {
    ...placing,
    pods: [...placing.pods.filter(({ name }) => on.has(name)), ...leaving],
    coming: [...placing.coming, ...starting.map(({ machine, template }) => ({ machine, template, free: template.room }))],
    sleepers: placing.sleepers.filter(({ machine }) => !woken.has(machine) && !vetoed.has(machine)),
  };
}

/** Plans moves for the pods that a placement has left over. */
export function planMoves(fleet: Fleet, load: Load, placing: Placing, placement: Placement): PlannedMove[] {
  if (placement.on.size === placing.pods.length) return [];
  const { demands, members, now } = fleet;
  const sources = [...members.values()].filter((one) => isInService(one) && !one.run && whyNoEvictions(one) === undefined);
  if (sources.length === 0) return [];
  const failed = failedAttempts(fleet, load);
  const since = ({ workload }: Pod): number => demands.get(workload)?.since ?? now;
  const around = afterWakes(fleet, placing, placement);
  const moves = findMoves({
    // An eviction needs more certainty than a wake, so pods with rules that Lightsout does not evaluate are only reported.
    pods: podsWithoutRoom(fleet, load, placing, placement).filter(({ unmodelled }) => !unmodelled),
    sources,
    around,
    isMovable,
    mayEvict: (other, pod, machine) =>
      whyNotEvicted(other, pod) === undefined && !isRuledOut(other, machine, failed.get(pod.workload) ?? [], since(pod), now),
  });
  if (moves.length === 0) return [];

  const { on } = place({ ...afterMoves(around, moves), ...(placing.admit && { admit: placing.admit }) });
  const templates = new Map([...around.serving, ...around.coming, ...around.sleepers].map(({ machine, template }) => [machine, template]));
  // A machine that has just woken is planned with its saved template until its Node offers the same.
  const takesPodsNow = (host: string): boolean => {
    const member = members.get(host);
    return !member || (member.state === "serving" && member.node?.template === templates.get(host));
  };
  return moves.flatMap((move) => {
    const hosts = move.evicts.flatMap(({ name }) => on.get(name) ?? []);
    if (hosts.length < move.evicts.length) return [];
    const isNext = moves.find(({ machine }) => machine === move.machine) === move;
    const isReady = isNext && now - since(move.pod) >= graceMs && hosts.every(takesPodsNow);
    return { ...move, to: [...new Set(hosts.flatMap((host) => templates.get(host)?.node ?? []))], isReady };
  });
}

/** The Nodes that planned moves need, each with the reason to stay awake. */
export const keptForMoves = (moves: readonly PlannedMove[]): [node: string, why: string][] =>
  moves.flatMap(({ node, pod, to }) =>
    [node.template.node, ...to].map((name): [string, string] => [name, `it is needed to make room for ${pod.name}`]),
  );
