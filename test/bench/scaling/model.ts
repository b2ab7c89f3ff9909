// Small models of scaling policies, for comparison. None of them is the real program.
import { createCluster, type Workload } from "./cluster.ts";
import { fits, type Machine, type Pod, take } from "./scheduler.ts";
import type { Amounts } from "./trace.ts";

/** Times are in seconds. */
interface Policy {
  /** How long a machine is unneeded before it sleeps. Meanwhile it has a PreferNoSchedule taint. */
  readonly idle: number;
  /** How long a pod is pending before it wakes a machine. */
  readonly delay: number;
  /** A machine is unneeded if its used share is below this, and its pods fit elsewhere. Jobs are evicted too. */
  readonly below: number;
  /** No machine sleeps for this long after a wake. */
  readonly pauseAfterWake: number;
}

/** As long as a wake and a sleep take in a replay through Lightsout. */
const [boot, shutdown] = [247, 32];

export const alwaysOn: Policy = { idle: 0, delay: 0, below: 0, pauseAfterWake: 0 };
/** The defaults of cluster-autoscaler, with the expander `least-waste`. */
export const autoscaler: Policy = { idle: 600, delay: 10, below: 0.5, pauseAfterWake: 600 };

interface State {
  readonly machine: Machine;
  phase: "serving" | "stopping" | "off" | "booting";
  until: number;
  unneededSince: number | undefined;
}

const usedShare = ({ cpu, free, gpus, mib }: Machine) => 1 - (gpus > 0 ? free.gpus / gpus : Math.min(free.cpu / cpu, free.mib / mib));
const roomsOf = (states: readonly State[]) => states.map(({ machine }) => ({ machine, room: { ...machine.free } }));
const hardestFirst = (a: Pod, b: Pod) => b.gpus - a.gpus || (a.models.length || 9) - (b.models.length || 9) || b.cpu - a.cpu;

function seat(pod: Pod, rooms: readonly { machine: Machine; room: Amounts }[]): boolean {
  const found = rooms.find(({ machine, room }) => fits(pod, machine, room));
  if (found) take(found.room, pod);
  return found !== undefined;
}

function wasteOf(machine: Machine, pods: readonly Pod[]): number {
  const room = { ...machine.free };
  for (const pod of pods) seat(pod, [{ machine, room }]);
  return room.cpu / machine.cpu + room.mib / machine.mib;
}

/** Tries empty machines first, then those that were unneeded before, then those with the fewest pods. */
function chooseUnneeded(serving: readonly State[], { below }: Policy): Set<State> {
  const rank = ({ machine: { pods }, unneededSince }: State) => (pods.length === 0 ? -1 : unneededSince === undefined ? pods.length : 0);
  const candidates = serving.filter(({ machine }) => usedShare(machine) < below);
  const chosen = new Set<State>();
  let moving: Pod[] = [];
  for (const state of candidates.reverse().sort((a, b) => rank(a) - rank(b))) {
    const pods = [...moving, ...state.machine.pods].sort(hardestFirst);
    const rooms = pods.length > 0 ? roomsOf(serving.filter((other) => other !== state && !chosen.has(other))) : [];
    if (!pods.every((pod) => seat(pod, rooms))) continue;
    chosen.add(state);
    moving = pods;
  }
  return chosen;
}

export function replayModel(workload: Workload, policy: Policy) {
  const cluster = createCluster(workload);
  const states = cluster.machines.map((machine): State => ({ machine, phase: "serving", until: 0, unneededSince: undefined }));
  const inPhase = (...phases: State["phase"][]) => states.filter(({ phase }) => phases.includes(phase));
  let [now, pausedUntil] = [0, 0];

  const scaleUp = () => {
    const due = [...cluster.pending].filter(({ pendingSince }) => now - pendingSince >= policy.delay).sort(hardestFirst);
    const rooms = due.length > 0 ? roomsOf(inPhase("booting", "serving")) : [];
    for (const [index, pod] of due.entries()) {
      if (seat(pod, rooms)) continue;
      const [best] = inPhase("off")
        .filter(({ machine }) => fits(pod, machine))
        .map((state) => ({ state, waste: wasteOf(state.machine, due.slice(index)) }))
        .sort((a, b) => a.waste - b.waste);
      if (!best) continue;
      Object.assign(best.state, { phase: "booting", until: now + boot });
      pausedUntil = now + policy.pauseAfterWake;
      cluster.setPower(best.state.machine, true);
      rooms.push(...roomsOf([best.state]));
      seat(pod, rooms);
    }
  };
  const sleepsAt = ({ unneededSince = Number.POSITIVE_INFINITY }: State) => Math.max(pausedUntil, unneededSince + policy.idle);
  const scaleDown = () => {
    const serving = inPhase("serving");
    const unneeded = chooseUnneeded(serving, policy);
    for (const state of serving) {
      const { machine } = state;
      state.unneededSince = unneeded.has(state) ? (state.unneededSince ?? now) : undefined;
      machine.softTaints = Number(unneeded.has(state));
      if (sleepsAt(state) > now) continue;
      Object.assign(state, { phase: "stopping", until: now + shutdown, unneededSince: undefined });
      Object.assign(machine, { takesPods: false, softTaints: 0 });
      for (const pod of machine.pods) cluster.evict(pod, machine);
    }
  };

  while (now < cluster.end) {
    cluster.advance(now);
    for (const state of inPhase("booting", "stopping").filter(({ until }) => until <= now)) {
      state.machine.takesPods = state.phase === "booting";
      state.phase = state.machine.takesPods ? "serving" : "off";
      cluster.setPower(state.machine, state.machine.takesPods);
    }
    cluster.schedule();
    scaleDown();
    cluster.schedule();
    scaleUp();
    let next = cluster.nextEvent();
    const sooner = (at: number) => {
      if (at > now && at < next) next = at;
    };
    for (const state of states) [state.until, sleepsAt(state)].forEach(sooner);
    for (const { pendingSince } of cluster.pending) sooner(pendingSince + policy.delay);
    now = Math.max(now + 1, next);
  }
  cluster.advance(cluster.end);
  return cluster.result();
}
