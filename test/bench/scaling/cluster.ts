// Plays the pods of a trace, and measures energy, waits and evictions. Times are in seconds.
import { chooseNode, fits, inTheWay, type Machine, type Pod, type Scoring, take } from "./scheduler.ts";
import { day, hour, type MachineSpec, type PodSpec, type Trace } from "./trace.ts";

export const standbyWatts = 8;
/** All machines start on, so energy and waits are not measured during the first hours. */
export const warmUp = 2 * hour;

export interface Workload {
  readonly trace: Trace;
  readonly hours: number;
  /** Breaks the scheduler's ties. */
  readonly seed?: number;
  readonly scoring?: Scoring;
}

export const rounded = (value: number, digits = 1): number => Number(value.toFixed(digits));
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export type Cluster = ReturnType<typeof createCluster>;

const machineOf = (spec: MachineSpec, index: number): Machine => ({
  ...spec,
  name: `${spec.model.toLowerCase() || "cpu"}x${spec.gpus}-${index + 1}`,
  free: { cpu: spec.cpu, mib: spec.mib, gpus: spec.gpus },
  pods: [],
  isOn: true,
  takesPods: true,
  softTaints: 0,
  starts: [],
});

const podOf = (spec: PodSpec, index: number): Pod => ({
  ...spec,
  name: `${spec.workload}-${index}`,
  pendingSince: spec.at,
  endsAt: spec.kind === "Scaled" ? spec.at + spec.seconds : Number.POSITIVE_INFINITY,
  evictions: 0,
  starved: 0,
  blocked: 0,
});

export function createCluster({ hours, scoring = "default", seed = 1, trace: given }: Workload) {
  const end = hours * hour;
  const machines = given.machines.map(machineOf);
  const trace = given.pods
    .map(podOf)
    .filter(({ at }) => at < end)
    .sort((a, b) => a.at - b.at);
  const pending = new Set<Pod>();
  const totals = { joules: 0, savedJoules: 0, evictions: 0, jobEvictions: 0 };
  let [next, now, nextEnd] = [0, 0, 0];

  const unbind = (pod: Pod, node: Machine) => {
    node.pods = node.pods.filter((other) => other !== pod);
    take(node.free, pod, -1);
  };

  return {
    machines,
    pending,
    end,
    nextEvent: () => Math.min(nextEnd, trace[next]?.at ?? end, end),
    /** Counts the time until `to`, ends pods and creates new ones. */
    advance(to: number): void {
      const measured = Math.max(0, to - Math.max(now, warmUp));
      for (const { idleWatts, isOn } of machines) {
        totals.joules += measured * (isOn ? idleWatts : standbyWatts);
        if (!isOn) totals.savedJoules += (to - now) * (idleWatts - standbyWatts);
      }
      for (const pod of pending) {
        const closed = machines.filter((one) => !one.takesPods && fits(pod, one, one));
        if (closed.length > 0 && closed.every(({ isOn }) => !isOn)) pod.starved += measured;
        if (closed.length === 0 && inTheWay(pod, machines)) pod.blocked += measured;
        if (pod.endsAt > to) continue;
        pending.delete(pod);
        pod.firstWait ??= to - pod.at;
      }
      now = to;
      if (nextEnd <= now) {
        nextEnd = end;
        for (const node of machines) {
          for (const pod of node.pods) {
            if (pod.endsAt <= now) unbind(pod, node);
            else nextEnd = Math.min(nextEnd, pod.endsAt);
          }
        }
      }
      for (let pod = trace[next]; pod && pod.at <= now; pod = trace[++next]) pending.add(pod);
    },
    /** Binds the pending pods, oldest first. */
    schedule(onBound?: (pod: Pod, node: Machine) => void): void {
      for (const pod of pending) {
        const node = chooseNode(pod, machines, scoring, seed);
        if (!node) continue;
        pending.delete(pod);
        node.pods = [...node.pods, pod];
        take(node.free, pod);
        pod.firstWait ??= now - pod.at;
        pod.endsAt = Math.min(pod.endsAt, now + pod.seconds);
        nextEnd = Math.min(nextEnd, pod.endsAt);
        onBound?.(pod, node);
      }
    },
    evict(pod: Pod, node: Machine): void {
      unbind(pod, node);
      pending.add(Object.assign(pod, { name: `${pod.name.split(".")[0]}.${++pod.evictions}`, pendingSince: now }));
      totals.evictions += 1;
      if (pod.kind !== "Job") return;
      totals.jobEvictions += 1;
      pod.endsAt = Number.POSITIVE_INFINITY;
    },
    setPower(machine: Machine, isOn: boolean): void {
      if (isOn && !machine.isOn && now >= warmUp) machine.starts.push(now);
      machine.isOn = isOn;
    },
    result() {
      const pods = trace.filter(({ at }) => at >= warmUp);
      const waits = pods.map(({ at, firstWait }) => firstWait ?? now - at).sort((a, b) => a - b);
      const alwaysOn = sum(machines.map(({ idleWatts }) => idleWatts)) * (now - warmUp);
      return {
        pods: pods.length,
        /** Idle energy as a percentage of an always-on site's. */
        energyPercent: rounded((100 * totals.joules) / alwaysOn),
        /** Includes the warm-up, as Lightsout's own figures do. */
        savedKWh: rounded(totals.savedJoules / 3.6e6),
        waitMean: rounded(sum(waits) / Math.max(1, waits.length), 0),
        waitP95: rounded(waits[Math.floor(0.95 * waits.length)] ?? 0, 0),
        waitMax: rounded(waits.at(-1) ?? 0, 0),
        waitedOver30s: waits.filter((wait) => wait > 30).length,
        blockedPods: pods.filter(({ blocked }) => blocked > 600).length,
        starts: sum(machines.map(({ starts }) => starts.length)),
        startsPerMachineDay: rounded((day * sum(machines.map(({ starts }) => starts.length))) / machines.length / (now - warmUp), 2),
        evictions: totals.evictions,
        mostEvictionsOfAPod: Math.max(0, ...trace.map(({ evictions }) => evictions)),
        jobEvictions: totals.jobEvictions,
        starvedPods: pods.filter(({ starved }) => starved > 120).length,
      };
    },
  };
}
