// Explains the pending pods that other pods keep waiting, for the attention list and for `why pod`.
import type { Load, PendingPod } from "#adapters/scheduling/port.ts";
import { type Command, lightsout, listed } from "#events";
import { type Fleet, isInService, otherScaler, whyNotWoken } from "../../shared/fleet/fleet.ts";
import type { MoveAttempt } from "../../shared/records/moves.ts";
import { findMoves, type Move } from "./moves.ts";
import { afterWakes, failedAttempts, isMovable, podsWithoutRoom, whyNoEvictions, whyNotEvicted } from "./room.ts";
import { asSleeper, type Plan } from "./up.ts";

export interface BlockedPod {
  readonly pod: PendingPod;
  readonly machine: string;
  /** `movable`: a move would help, but Lightsout may not make it. `unmovable`: the pods in the way are never evicted, such as Jobs. */
  readonly is: "movable" | "unmovable" | "move-failed";
  readonly why: string;
  readonly remedy: string;
  readonly commands: readonly Command[];
}

/**
 * Finds pods that wait although the pods in their way would fit on other machines, and for which no move is planned. A pod of a full
 * cluster is not among them.
 */
export function findBlocked(fleet: Fleet, load: Load, plan: Plan, isWanted: (pod: PendingPod) => boolean): BlockedPod[] {
  const attempts = failedAttempts(fleet, load);
  const failed = load.pending.filter(isWanted).flatMap((pod) => {
    const attempt = attempts.get(pod.workload)?.at(-1);
    return attempt && !plan.placement.on.has(pod.name) ? afterFailure(pod, attempt) : [];
  });
  const explained = new Set([...failed, ...plan.moves].map(({ pod }) => pod.workload));
  const placement = { ...plan.placement, on: new Map([...plan.placement.on, ...plan.onServing, ...plan.afterOthers]) };
  const pods = podsWithoutRoom(fleet, load, plan.placing, placement).filter((pod) => isWanted(pod) && !explained.has(pod.workload));
  if (pods.length === 0) return failed;

  const members = [...fleet.members.values()];
  const woken = new Set(placement.wakes.map(({ machine }) => machine));
  const sleepers = members.filter(({ name, state }) => state === "asleep" && !woken.has(name)).flatMap(asSleeper);
  const around = { ...afterWakes(fleet, plan.placing, placement), sleepers };
  const sources = members.filter((one) => isInService(one) && !one.run);
  const movable = findMoves({ pods, sources, around, isMovable, mayEvict: (other, pod) => whyNotEvicted(other, pod) === undefined });
  const others = pods.filter(({ workload }) => !movable.some(({ pod }) => pod.workload === workload));
  const unmovable = findMoves({ pods: others, sources, around, isMovable: () => true, mayEvict: () => true });
  // The planner makes a limited number of moves at a time, so a pod may only be waiting for its turn.
  const isQueued = (move: Move): boolean => plan.moves.length > 0 && obstacleTo(move, fleet) === undefined;
  const forbidden = movable.filter((move) => move.evicts.length > 0 && !isQueued(move));
  return [...failed, ...forbidden.map((move) => behindMovable(move, fleet, plan)), ...unmovable.flatMap(behindUnmovable)];
}

function afterFailure(pod: PendingPod, { hasEvicted, machine, run, why = "its run did not finish" }: MoveAttempt): BlockedPod {
  return {
    ...{ pod, machine, is: "move-failed" },
    why: `Lightsout could not make room for ${pod.name} on ${machine}: ${why}`,
    remedy: `Fix the cause, then retry. Lightsout ${hasEvicted ? "does not repeat the move by itself" : "also tries again later"}`,
    commands: [lightsout("show", run), lightsout("scale retry", pod.workload)],
  };
}

const wouldFit = ({ evicts, machine, pod }: Move): string =>
  `${pod.name} would fit on ${machine} without ${listed(evicts.map(({ name }) => name))}`;

function obstacleTo({ machine, pod }: Move, { members }: Fleet): string | undefined {
  if (pod.unmodelled) return `Lightsout evicts nothing for this pod, because it does not evaluate ${pod.unmodelled[0]}`;
  const member = members.get(machine);
  const why = member && whyNoEvictions(member);
  return why && `Lightsout evicts nothing from ${machine}: ${why}`;
}

function behindMovable(move: Move, fleet: Fleet, { vetoed }: Plan): BlockedPod {
  const { machine, node, pod, wakes = [] } = move;
  const member = fleet.members.get(machine);
  const lacksKey = member?.scale?.by === "lightsout" && !member.scale.consolidate && !member.scale.drain && !pod.unmodelled;
  const [unwakeable = "No machine can be woken for the move now"] = wakes.flatMap((name) => {
    const sleeper = fleet.members.get(name);
    const why = sleeper && (whyNotWoken(sleeper, fleet.now) ?? otherScaler(sleeper.scale) ?? vetoed.get(name));
    return why ? `${name} has room, but cannot be woken: ${why}` : [];
  });
  const wake = wakes.length > 0 ? `wake ${listed(wakes)}, ` : "";
  const manually = `${wake}cordon ${node.template.node}, delete the pods in the way, and uncordon it when they run elsewhere`;
  return {
    ...{ pod, machine, is: "movable" },
    why: `${wouldFit(move)}, which could run elsewhere. ${obstacleTo(move, fleet) ?? unwakeable}`,
    remedy: lacksKey ? `Set scale.consolidate: true for pool ${member.machine.pool}. Or ${manually}` : `To make room yourself, ${manually}`,
    commands: [],
  };
}

function behindUnmovable(move: Move): BlockedPod[] {
  const { evicts, machine, pod } = move;
  const staying = evicts.find((other) => whyNotEvicted(other, pod) !== undefined);
  if (!staying) return [];
  const why = `${wouldFit(move)}. Lightsout does not evict ${staying.name}: ${whyNotEvicted(staying, pod)}`;
  const remedy = `Wait for the pods in the way to end. To prevent this, keep such pods off ${machine} with a taint or a node affinity`;
  return [{ pod, machine, is: "unmovable", why, remedy, commands: [] }];
}
