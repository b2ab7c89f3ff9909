import { isDeepStrictEqual } from "node:util";
import { isStartupTaint, noGpuPods } from "#adapters/cluster/port.ts";
import { type BoundPod, type Load, type NodeLoad, type Pod, type Room, type Scheduling, surplusTaint } from "#adapters/scheduling/port.ts";
import type { Clock, Json } from "#events";
import { reach, readyOf, uidOf } from "./cluster.ts";
import { nameOf } from "./cluster-drain.ts";
import type { FakeApi, FakePod } from "./faults.ts";
import { type FakeMachine, type NodeMarks, unmarked } from "./machine.ts";
import { createFakeScheduler, type FakeWorkloads, gpusOf, labelsOf } from "./workloads.ts";

const ofAutoscaler = (key: string) => key.endsWith("ClusterAutoscaler");
const ofState = /^node\.kubernetes\.io\/(not-ready|unreachable|unschedulable|\w+-pressure|network-unavailable|out-of-service)$/;
const keepsPodsOff = (key: string) => isStartupTaint(key) || /^node\.kubernetes\.io\/(disk|pid)-pressure$/.test(key);
const gpuAmount = (gpus: number) => (gpus > 0 ? { "nvidia.com/gpu": gpus } : {});
const staysWithNode = (pod: FakePod) => pod.daemonSet || pod.mirror || pod.ofMachine;
/** Keeps the old object if nothing has changed. */
const kept = <Value>(old: Value | undefined, next: Value): Value => (old && isDeepStrictEqual(old, next) ? old : next);

/** The scheduling port for simulated machines, and the workloads that it sees. Nodes have 32 cores, 128 GiB and no ResourceSlices. */
export function createFakeScheduling(options: { clock: Clock; machines: readonly FakeMachine[]; api: FakeApi }): {
  pendingPods(): readonly FakePod[];
  scheduling: Scheduling;
  workloads: FakeWorkloads;
} {
  const { clock, machines, api } = options;
  const scheduler = createFakeScheduler(machines);

  const podOf = (pod: FakePod): Pod => {
    const { cpu = 1, gpus = 0, nodeSelector = {} } = scheduler.specOf(pod) ?? { cpu: 0 };
    const requests = { cpu, pods: 1, ...gpuAmount(gpus) };
    const selectors = Object.entries(nodeSelector).map(([key, value]) => [[{ key, operator: "In", values: [value] }]]);
    if (gpus > 0 && !api.lacksGpuPolicy) selectors.push([[{ key: noGpuPods, operator: "DoesNotExist", values: [] }]]);
    const id = Buffer.from(JSON.stringify([cpu, gpus, nodeSelector])).toString("hex");
    const workload = `${pod.namespace ?? "default"}/${pod.owner ?? `Pod/${pod.name}`}`;
    return { name: nameOf(pod), workload, shape: { id, requests, selectors, tolerations: [], devices: [] } };
  };
  const boundOf = (pod: FakePod): BoundPod => {
    const why = scheduler.specOf(pod)?.unmovable ?? (pod.irreplaceable && `irreplaceable: ${pod.irreplaceable}`);
    const stays = pod.evicted || pod.toleratesOutOfService || pod.irreplaceable === "unmanaged" || pod.irreplaceable === "local-volume";
    return {
      ...podOf(pod),
      ...(why && { unmovable: why === true ? "it is not safe to evict" : why }),
      ...(stays && { noSuccessor: true }),
    };
  };
  const loadOf = (machine: FakeMachine): NodeLoad => {
    const { node, facts } = machine;
    const beside = (pods: readonly FakePod[]): Room => {
      const { gpus, ...left } = scheduler.leftOn(machine, pods);
      return { amounts: node.reported ? { ...left, memory: 128 * 2 ** 30, ...gpuAmount(gpus) } : {}, devices: [] };
    };
    const taints = Object.entries(node.taints)
      .filter(([key]) => key !== surplusTaint && !ofAutoscaler(key) && !ofState.test(key) && !isStartupTaint(key))
      .map(([key, taint]) => ({ key, value: taint.split(":").at(-2) ?? "", effect: taint.split(":").at(-1) ?? "" }));
    const room = beside(machine.pods.filter(staysWithNode));
    const old = shown?.nodes.get(facts.node);
    return kept(old, {
      template: kept(old?.template, {
        node: facts.node,
        ...(node.providerId && { providerId: node.providerId }),
        labels: labelsOf(machine),
        taints,
        allocatable: beside([]).amounts,
        room,
      }),
      free: beside(machine.pods),
      pods: machine.pods.filter((pod) => !staysWithNode(pod)).map(boundOf),
      ready: readyOf(machine, clock.mono()) === "true" && !Object.keys(node.taints).some(keepsPodsOff),
      cordoned: node.unschedulable,
      ...(surplusTaint in node.taints && { isSurplus: true as const }),
      ...(node.taints.ToBeDeletedByClusterAutoscaler !== undefined && { isScalingDown: true as const }),
    });
  };

  const watchers = new Set<() => void>();
  let shown: Load | undefined;
  const changed = createChangeDetector(options);
  const read = (): Load => ({
    pending: scheduler.pending().map(podOf),
    nodes: new Map(machines.filter(({ node }) => node.exists).map((machine) => [machine.facts.node, loadOf(machine)])),
  });
  const look = (force = false) => {
    if (!changed() && !force) return;
    if (api.reachable) scheduler.bind();
    // Update the change detector, so that the pods that were just bound do not count as a change in the next check.
    changed();
    const before = shown;
    shown = api.reachable ? kept(shown, read()) : undefined;
    if (shown !== before) for (const tell of [...watchers]) tell();
  };
  let polling: AbortController | undefined;
  const poll = async (signal: AbortSignal) => {
    while (!signal.aborted) {
      await clock.sleep(api.watchMs - (clock.mono() % api.watchMs), signal).catch(() => undefined);
      if (!signal.aborted) look();
    }
  };
  const of = (name: string, operation: string) => {
    const machine = reach(options, name, operation);
    machine.power();
    return machine;
  };

  const scheduling: Scheduling = {
    tellPod: async () => false,
    missingForRemoval: async () => [],
    async watch(onChange) {
      look();
      const tell = () => onChange();
      watchers.add(tell);
      if (watchers.size === 1) {
        polling = new AbortController();
        void poll(polling.signal);
      }
      tell();
      return async () => {
        watchers.delete(tell);
        if (watchers.size === 0) polling?.abort();
      };
    },
    seen: () => (watchers.size > 0 && api.reachable ? shown : undefined),
    async list() {
      reach(options, machines[0]?.name ?? "", "read room");
      return read();
    },
    async pod(name) {
      of(machines[0]?.name ?? "", "read pod");
      look();
      const host = machines.find(({ pods }) => pods.some((pod) => nameOf(pod) === name));
      return host ? `it runs on ${host.facts.node}` : shown?.pending.find((pod) => pod.name === name);
    },
    selects: () => false,
    async setProviderId(name, id) {
      const { node } = of(name, "set provider id");
      if (node.exists) node.providerId ??= id;
    },
    async undoAutoscaler(name, what) {
      const { node } = of(name, `remove the ${what} of cluster-autoscaler`);
      if (node.taints.ToBeDeletedByClusterAutoscaler === undefined) return;
      if (node.cordonedBy === undefined) node.unschedulable = false;
      if (what !== "cordon") node.taints = Object.fromEntries(Object.entries(node.taints).filter(([key]) => !ofAutoscaler(key)));
    },
    async setSurplus(name, isSurplus) {
      const { node } = of(name, "change the surplus taint");
      if (isSurplus && node.exists) node.taints[surplusTaint] = ":PreferNoSchedule";
      else delete node.taints[surplusTaint];
    },
    async saveNode(name) {
      const machine = of(name, "save node");
      const { exists, labels, hold, unschedulable, cordonedBy, providerId } = machine.node;
      const { [surplusTaint]: _, ...taints } = machine.node.taints;
      const object: Json = JSON.parse(JSON.stringify({ labels, taints, hold, unschedulable, cordonedBy, providerId }));
      return exists ? { uid: uidOf(machine), object } : undefined;
    },
    async deleteNode(name, saved) {
      const machine = of(name, "delete node");
      const { node } = machine;
      if (!node.exists || saved.uid !== uidOf(machine)) return;
      Object.assign(node, unmarked(), { exists: false, deletions: node.deletions + 1 });
      machine.pods = machine.pods.filter(staysWithNode);
    },
    async restoreNode(name, saved) {
      const { node } = of(name, "restore node");
      const marks = saved.object as Partial<NodeMarks>;
      if (!node.exists) Object.assign(node, marks, { exists: true, reported: false });
      node.providerId ??= marks.providerId;
      node.hold ??= marks.hold;
      node.labels = { ...marks.labels, ...node.labels };
      node.taints = Object.fromEntries(Object.entries({ ...marks.taints, ...node.taints }).filter(([key]) => !ofAutoscaler(key)));
    },
  };
  const workloads: FakeWorkloads = {
    set(name, workload) {
      scheduler.set(name, workload);
      look(true);
    },
    pending(name) {
      look();
      return scheduler
        .pending()
        .filter((pod) => name === undefined || scheduler.podsOf(name).includes(pod))
        .map(nameOf);
    },
    running(name) {
      look();
      return scheduler.podsOf(name).flatMap((pod) => machines.find(({ pods }) => pods.includes(pod))?.name ?? []);
    },
  };
  return {
    pendingPods: scheduler.pending,
    scheduling,
    workloads,
  };
}

/** Returns a function that says whether anything that scheduling depends on has changed. It runs at every tick, so it copies nothing. */
function createChangeDetector({ clock, machines, api }: Parameters<typeof createFakeScheduling>[0]): () => boolean {
  const last: unknown[] = [];
  let at = 0;
  let changed = false;
  const note = (value: unknown) => {
    changed ||= last[at] !== value;
    last[at++] = value;
  };
  const noteAll = (record: Record<string, string>) => {
    for (const key in record) {
      note(key);
      note(record[key]);
    }
    note(null);
  };
  return () => {
    at = 0;
    changed = false;
    note(api.reachable);
    for (const machine of machines) {
      const { node } = machine;
      note(machine.isReady() || readyOf(machine, clock.mono()));
      note(node.exists);
      note(node.reported);
      note(node.unschedulable);
      note(node.providerId);
      note(node.taintedAt);
      note(gpusOf(machine));
      machine.pods.forEach(note);
      noteAll(node.labels);
      noteAll(node.taints);
    }
    return changed;
  };
}
