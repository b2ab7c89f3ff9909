// A scheduler that filters and scores like kube-scheduler, and so spreads pods. It shares no code with Lightsout.
import type { Amounts, MachineSpec, PodSpec } from "./trace.ts";

export interface Machine extends MachineSpec {
  readonly name: string;
  readonly free: Amounts;
  pods: Pod[];
  isOn: boolean;
  takesPods: boolean;
  /** How many PreferNoSchedule taints its Node has. */
  softTaints: number;
  starts: number[];
}

export interface Pod extends PodSpec {
  name: string;
  pendingSince: number;
  endsAt: number;
  firstWait?: number;
  evictions: number;
  /** For how long it fitted on a machine that was off, while no machine that it fits on was starting. */
  starved: number;
  /** For how long it fitted on no sleeping machine, and pods that could have moved were in its way. */
  blocked: number;
}

/** `most-allocated` is NodeResourcesFit with `MostAllocated`, and the weights cpu 1, memory 1 and GPU 5. */
export type Scoring = "default" | "most-allocated";

/** GPU Nodes have the manual's taint, which only GPU pods tolerate. */
export const fits = (pod: Pod, machine: Machine, room: Amounts = machine.free): boolean =>
  pod.gpus <= room.gpus &&
  pod.cpu <= room.cpu &&
  pod.mib <= room.mib &&
  pod.gpus > 0 === machine.gpus > 0 &&
  (pod.models.length === 0 || pod.models.includes(machine.model));

export function take(room: Amounts, pod: Amounts, times = 1): void {
  room.cpu -= times * pod.cpu;
  room.mib -= times * pod.mib;
  room.gpus -= times * pod.gpus;
}

/** The fewest pods of Deployments that keep a pod off an awake machine, although each has room on another machine, awake or asleep. */
export function inTheWay(pod: Pod, machines: readonly Machine[], except?: ReadonlySet<Pod>): { machine: Machine; pods: Pod[] } | undefined {
  const ways = machines
    .filter((machine) => machine.takesPods && fits(pod, machine, machine))
    .flatMap((machine) => {
      const [room, pods] = [{ ...machine.free }, [] as Pod[]];
      for (const other of machine.pods.toReversed()) {
        if (fits(pod, machine, room) || other.kind === "Job" || except?.has(other)) continue;
        if (!machines.some((one) => one !== machine && fits(other, one))) continue;
        take(room, other, -1);
        pods.push(other);
      }
      return fits(pod, machine, room) ? { machine, pods } : [];
    });
  return ways.sort((a, b) => a.pods.length - b.pods.length)[0];
}

/** The Nodes with the highest sum of NodeResourcesFit, BalancedAllocation and three times TaintToleration. */
function bestNodes(pod: Pod, feasible: readonly Machine[], scoring: Scoring): Machine[] {
  const mostTaints = Math.max(1, ...feasible.map(({ softTaints }) => softTaints));
  const scores = feasible.map((node) => {
    const used = (key: keyof Amounts) => node[key] - node.free[key] + pod[key];
    const full = (key: keyof Amounts) => Math.floor((100 * used(key)) / node[key]);
    const empty = (key: keyof Amounts) => Math.floor((100 * (node[key] - used(key))) / node[key]);
    const packed = pod.gpus > 0 ? (full("cpu") + full("mib") + 5 * full("gpus")) / 7 : (full("cpu") + full("mib")) / 2;
    const fit = Math.floor(scoring === "default" ? (empty("cpu") + empty("mib")) / 2 : packed);
    const balance = Math.floor(100 * (1 - Math.abs(used("cpu") / node.cpu - used("mib") / node.mib) / 2));
    return fit + balance - 3 * Math.floor((100 * node.softTaints) / mostTaints);
  });
  const best = Math.max(...scores);
  return feasible.filter((_, index) => scores[index] === best);
}

/** Chooses the Node for a pod. Ties are broken by the names and the seed alone, so that two replays stay comparable. */
export function chooseNode(pod: Pod, machines: readonly Machine[], scoring: Scoring, seed: number): Machine | undefined {
  const lot = (node: Machine): number => {
    let hash = seed;
    for (const letter of pod.workload + node.name) hash = Math.imul(hash ^ (hash >>> 15) ^ letter.charCodeAt(0), 0x9e3779b1);
    return hash;
  };
  const feasible = machines.filter((node) => node.takesPods && fits(pod, node));
  return bestNodes(pod, feasible, scoring).sort((a, b) => lot(a) - lot(b))[0];
}
