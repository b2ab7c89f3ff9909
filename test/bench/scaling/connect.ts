// The real Kubernetes adapter converts the pods and Nodes of a replay.
import { nodeFacts, nodeLoad } from "#adapters/cluster/kubernetes/scheduling/node.ts";
import { type PodFacts, podFacts } from "#adapters/cluster/kubernetes/scheduling/pod.ts";
import type { Load, NodeLoad, Scheduling } from "#adapters/scheduling/port.ts";
import { readyOf } from "#functions/testing/cluster.ts";
import type { FakeClock, FakeWorld } from "#functions/testing/mod.ts";
import { type Cluster, standbyWatts } from "./cluster.ts";
import { gpu, modelLabel, nodeObject, podObject } from "./objects.ts";
import type { Pod } from "./scheduler.ts";

export const bootMs = 240_000;

/** Keeps the trace's cluster and the fake world in step, and shows the result through the scheduling port. */
export function connect(cluster: Cluster, world: FakeWorld, clock: FakeClock, note: (line: string) => void) {
  const pairs = cluster.machines.map((machine) => {
    const box = world.machine(machine.name);
    Object.assign(box.host, { bootMs, watts: { standby: standbyWatts, idle: machine.idleWatts, busy: 0 } });
    if (machine.gpus > 0) Object.assign(box.node, { labels: { [modelLabel]: machine.model }, taints: { [gpu]: "present:NoSchedule" } });
    return { machine, box, state: "", pods: machine.pods, load: undefined as NodeLoad | undefined };
  });
  const converted = new Map<string, PodFacts>();
  const convert = (pod: Pod, node?: string) => {
    const key = `${pod.name} ${node}`;
    if (!converted.has(key)) converted.set(key, podFacts(podObject(pod, node)) as PodFacts);
    return (converted.get(key) as PodFacts).pod;
  };
  const watchers = new Set<() => void>();
  let shown: Load = { pending: [], nodes: new Map() };

  /** Returns whether a machine is starting or stopping. */
  const sync = (now: number): boolean => {
    cluster.advance(now);
    for (const { box, machine } of pairs) {
      const { node } = box;
      const isOn = box.power() === "on";
      if (isOn !== machine.isOn) note(`${machine.name} is ${box.power()}`);
      cluster.setPower(machine, isOn);
      const taints = Object.entries(node.taints).filter(([key]) => key !== gpu);
      machine.softTaints = taints.filter(([, taint]) => taint.endsWith("PreferNoSchedule")).length;
      const hasHardTaint = taints.length > machine.softTaints;
      machine.takesPods = node.exists && !node.unschedulable && node.taintedAt === undefined && !hasHardTaint && box.isReady();
      for (const pod of machine.takesPods && box.pods.length === machine.pods.length ? [] : machine.pods) {
        if (isOn && box.pods.some(({ name }) => name === pod.name)) continue;
        note(`${pod.kind} ${pod.name} is evicted from ${machine.name}`);
        cluster.evict(pod, machine);
      }
    }
    cluster.schedule((pod, { name }) => note(`${pod.kind} ${pod.name} runs on ${name} after ${Math.round(now - pod.pendingSince)} s`));
    const pending = [...cluster.pending].map((pod) => convert(pod));
    let hasChanged = pending.length !== shown.pending.length || pending.some((pod, index) => pod !== shown.pending[index]);
    for (const pair of pairs) {
      const { box, machine } = pair;
      const { node } = box;
      const isReady = machine.takesPods || (node.exists && readyOf(box, clock.mono()) === "true");
      const state = `${node.exists} ${isReady} ${node.reported} ${node.unschedulable} ${Object.keys(node.taints)}`;
      if (state === pair.state && pair.pods === machine.pods) continue;
      const ownerOf = ({ kind, workload }: Pod) => `${kind === "Job" ? kind : "Deployment"}/${workload}`;
      box.pods = machine.pods.map((pod) => box.pods.find(({ name }) => name === pod.name) ?? { name: pod.name, owner: ownerOf(pod) });
      box.host.watts.busy = machine.idleWatts + 150 * (machine.gpus - machine.free.gpus) + (machine.cpu - machine.free.cpu) / 500;
      const here = { pods: machine.pods.map((pod) => convert(pod, machine.name)), daemons: [], devices: [], freeDevices: [] };
      const load = node.exists ? nodeLoad(nodeFacts(nodeObject(machine, node, isReady)), here, [], pair.load) : undefined;
      Object.assign(pair, { state, pods: machine.pods, load });
      hasChanged = true;
    }
    if (hasChanged) {
      shown = { pending, nodes: new Map(pairs.flatMap(({ load, machine }) => (load ? [[machine.name, load] as const] : []))) };
      for (const tell of watchers) tell();
    }
    return hasChanged || pairs.some(({ machine }) => machine.isOn !== machine.takesPods);
  };
  const scheduling: Scheduling = {
    ...world.ports.scheduling,
    async watch(onChange) {
      const tell = () => onChange();
      watchers.add(tell);
      tell();
      return async () => void watchers.delete(tell);
    },
    seen: () => shown,
    list: async () => shown,
    pod: async (name) => shown.pending.find((pod) => pod.name === name),
  };
  return { scheduling, sync };
}
