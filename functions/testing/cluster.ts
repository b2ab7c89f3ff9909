import {
  type Cluster,
  earlyEviction,
  gpuFaultValue,
  holdsDrain,
  type NodeView,
  noGpuPods,
  type Owner,
  type Picture,
  type PodView,
  workloadOf,
} from "#adapters/cluster/port.ts";
import { admit, BusyError, type Clock, DeviceError, isSameJson, memoize } from "#events";
import { createFakeChecks } from "./checks.ts";
import { createFakeCertificates } from "./cluster-certificates.ts";
import { drainFake, nameOf, previewFakeDrain } from "./cluster-drain.ts";
import { fakeKubernetes, lineOf } from "./configs.ts";
import { createFakeOwners } from "./evictions.ts";
import { phaseAfterShutdown } from "./failed-pods.ts";
import type { FakeApi, FakePod } from "./faults.ts";
import { type FakeMachine, isDetaching, isEvictedByTaint, staysAttached } from "./machine.ts";
import { placedPod, podView } from "./pod-view.ts";
import { createFakeReplicas, replicasOn } from "./replicas.ts";
import { addressesOf, notReadyOf, pressuresOf } from "./symptoms.ts";
import { gpusOf } from "./workloads.ts";

/** A Node becomes Unknown this long after its kubelet has stopped reporting. */
const monitorGraceMs = 40_000;

/** The cluster port for simulated machines: cordons record their owner, taints detach storage, drains respect PodDisruptionBudgets. */
export function createFakeCluster(options: {
  clock: Clock;
  site: string;
  machines: readonly FakeMachine[];
  api: FakeApi;
  pendingPods(): readonly FakePod[];
}): Cluster {
  const { clock, site, machines, api } = options;

  const of = (name: string, operation: string) => reach(options, name, operation);
  const withNode = (name: string, operation: string): FakeMachine => {
    const machine = of(name, operation);
    if (!machine.node.exists)
      throw new DeviceError("LO_CLUSTER_REFUSED", { target: name, operation, effect: "none" }, "the cluster has no such Node");
    return machine;
  };
  const ours = (mark: string | undefined, by: Owner) => [by.run, ...by.inherited].some((run) => mark === `${site}/${run}`);
  const viewNow = (machine: FakeMachine): NodeView => {
    const view = viewOf(machine, clock.mono());
    if (!api.datesUnknownNodes || view.ready !== "unknown") return view;
    const unknownAt = Math.min(clock.mono(), machine.lastReport() + monitorGraceMs);
    return { ...view, readySince: new Date(clock.now() - clock.mono() + unknownAt).toISOString() };
  };
  const all = () => machines.filter((machine) => machine.node.exists).map(viewNow);

  const { updateEvicted, ...owners } = createFakeOwners(options, of, podView);
  const podsOn = (name: string): PodView[] => {
    const machine = of(name, "read pods");
    machine.power();
    updateEvicted();
    return machine.pods.map((pod) => {
      const phase = phaseAfterShutdown(pod, clock.mono());
      if (phase) return { ...podView(pod), phase };
      return {
        ...podView(pod),
        ...(isEvictedByTaint(machine, pod) && { deleting: true }),
        ...(pod.daemonSet && !pod.notReady && (machine.isReady() ? { ready: true } : { wasReady: true })),
      };
    });
  };
  const watchers = new Set<(picture: Picture) => void>();
  let shown: Picture = { reachable: false, nodes: [], changed: [] };
  /** Reads the state once for all watchers, and notifies them if it has changed. */
  const look = () => {
    const { reachable } = api;
    updateEvicted();
    const nodes = reachable ? all() : shown.nodes;
    const next: Picture = { reachable, nodes, changed: nodes };
    // Leases change most often and are quick to compare, so they come first.
    const renewed = next.nodes.some(({ leaseRenewed }, index) => leaseRenewed !== shown.nodes[index]?.leaseRenewed);
    if (!renewed && reachable === shown.reachable && isSameJson(nodes, shown.nodes)) return;
    shown = next;
    for (const tell of [...watchers]) tell(next);
  };
  let looking: { readonly stop: AbortController; readonly ended: Promise<void> } | undefined;
  const poll = async (signal: AbortSignal) => {
    while (!signal.aborted) {
      await clock.sleep(api.watchMs - (clock.mono() % api.watchMs), signal).catch(() => undefined);
      if (!signal.aborted) look();
    }
  };

  return {
    checks: createFakeChecks(api, clock, of),
    gpuTaints: async (name) => [...of(name, "list GPUs").gpus.taints],
    async draGpus(name) {
      const machine = of(name, "list GPUs");
      return machine.host.hasDra ? gpusOf(machine) : 0;
    },
    // No watch is needed: the next check of a machine reads its GPU taints.
    watchGpuTaints: async () => undefined,
    async node(name) {
      const machine = of(name, "read node");
      return machine.node.exists ? viewNow(machine) : undefined;
    },
    async nodes() {
      of(machines[0]?.name ?? "", "read nodes");
      return all();
    },
    async cordon(name, by) {
      const { node, did } = withNode(name, "cordon");
      if (node.unschedulable && ![by, earlyEviction].some((owner) => ours(node.cordonedBy, owner))) return "theirs";
      await by.gate?.();
      if (!node.unschedulable) did.cordon += 1;
      node.unschedulable = true;
      node.cordonedBy = `${site}/${by.run}`;
      return "ours";
    },
    async uncordon(name, by) {
      const { node, did } = of(name, "uncordon");
      if (node.unschedulable && !ours(node.cordonedBy, by)) return "theirs";
      if (node.unschedulable) did.uncordon += 1;
      node.unschedulable = false;
      node.cordonedBy = undefined;
      return "ours";
    },
    async drain(name, request, signal) {
      const machine = withNode(name, "drain");
      machine.did.drain += 1;
      return await drainFake(machine, request, { clock, api, signal, requireApi: () => of(name, "drain") });
    },
    previewDrain: async (name, _, approved) => previewFakeDrain(withNode(name, "drain"), approved),
    pods: async (name) => podsOn(name),
    async pets() {
      of(machines[0]?.name ?? "", "read pods");
      const isPet = ({ irreplaceable }: Pick<PodView, "irreplaceable">): boolean => irreplaceable === "pet";
      return new Map(machines.filter(({ pods }) => pods.some(isPet)).map(({ name }) => [name, podsOn(name).filter(isPet)]));
    },
    async podsByMachine() {
      of(machines[0]?.name ?? "", "read pods");
      updateEvicted();
      return new Map(machines.map(({ name, pods }) => [name, pods.map(placedPod).filter(holdsDrain)]));
    },
    podsAndReplicas: async (name) => ({ pods: podsOn(name), replicas: replicasOn(of(name, "read pods")) }),
    ...owners,
    ...createFakeReplicas(options, of),
    async replicas(workloads, _, only) {
      of(machines[0]?.name ?? "", "read pods");
      const counted = machines.filter((machine) => !only || (machine.name !== only.readyWithout && machine.isReady()));
      const running = counted
        .flatMap(({ pods }) => pods.filter(({ evicted }) => !evicted))
        .map(({ name, namespace = "default", owner = name }) => `${namespace}/${owner}`);
      return new Map(workloads.map((workload) => [workload, running.filter((one) => one === workload).length]));
    },
    async workloadSizes(workloads) {
      of(machines[0]?.name ?? "", "read pods");
      const runs = (workload: string, { pods }: FakeMachine): boolean =>
        pods.some((pod) => !pod.evicted && workloadOf(podView(pod)) === workload);
      return new Map(workloads.map((workload) => [workload, machines.filter((machine) => runs(workload, machine)).length]));
    },
    async attachments(name, _, filter) {
      const machine = of(name, "read attachments");
      machine.power();
      return machine.volumes
        .filter((volume) => !(filter?.exceptTolerating && staysAttached(machine, volume)))
        .filter((volume) => !(filter?.exceptDetaching && isDetaching(machine, volume)));
    },
    async taintOutOfService(name, permit, proof) {
      admit(permit, name, "taint-out-of-service");
      const machine = withNode(name, "taint out of service");
      if (machine.node.taintedAt !== undefined) return "already";
      await proof();
      await permit.gate();
      if (machine.power() === "on") machine.violations.push(`${name} was tainted out of service while its power was on`);
      machine.did.taint += 1;
      machine.node.taintedAt = clock.mono();
      return "set";
    },
    isFencedByCeph: async () => false,
    services: async () => [],
    checkAccess: async () => undefined,
    async removeTerminatingPods(name, proof) {
      const machine = of(name, "remove terminating pods");
      const marked = machine.pods.filter((pod) => isEvictedByTaint(machine, pod));
      if (marked.length > 0) await proof();
      machine.pods = machine.pods.filter((pod) => !marked.includes(pod));
      return { removed: marked.map(nameOf), left: [] };
    },
    async untaintOutOfService(name) {
      const { node, did } = of(name, "untaint out of service");
      if (node.taintedAt !== undefined) did.untaint += 1;
      node.taintedAt = undefined;
    },
    async keepGpuPodsOff(name, gate) {
      const { node } = withNode(name, "keep GPU pods off");
      await gate();
      node.labels[noGpuPods] = gpuFaultValue;
      if (api.lacksGpuPolicy) node.taints[noGpuPods] = `${gpuFaultValue}:NoSchedule`;
    },
    async liftGpuTaint(name) {
      delete of(name, "remove a taint").node.taints[noGpuPods];
    },
    async unlabel(name, key) {
      const { node } = of(name, "remove a label");
      delete node.labels[key];
      delete node.taints[key];
    },
    async report(machine, { reason, message }) {
      of(machine, "report");
      api.reports.push({ machine, reason, message });
    },
    ...createFakeCertificates({ api, machines, of, clock }),
    seen: () => (looking ? shown : undefined),
    async watch(onChange) {
      look();
      const tell = (picture: Picture) => onChange(picture);
      watchers.add(tell);
      tell(shown);
      if (!looking) {
        const stop = new AbortController();
        looking = { stop, ended: poll(stop.signal) };
      }
      return async () => {
        watchers.delete(tell);
        if (watchers.size > 0 || !looking) return;
        const { ended, stop } = looking;
        looking = undefined;
        stop.abort();
        await ended;
      };
    },
  };
}

/** Finds a machine for a request to the cluster's API. Throws if the API does not answer. */
export function reach({ api, machines }: { api: FakeApi; machines: readonly FakeMachine[] }, name: string, operation: string): FakeMachine {
  if (!api.reachable && api.isBusy) throw new BusyError({ target: name, operation }, "HTTP 429 TooManyRequests", 1000);
  if (!api.reachable) throw new DeviceError("LO_CLUSTER_UNREACHABLE", { target: name, operation, effect: "none" }, "connection refused");
  const machine = machines.find((item) => item.name === name);
  if (!machine) throw new DeviceError("LO_CLUSTER_REFUSED", { target: name, operation, effect: "none" }, "no such machine");
  return machine;
}

/** The Ready condition of a machine's Node. */
export function readyOf(machine: FakeMachine, now: number): NodeView["ready"] {
  if (!machine.reports() && (!machine.node.reported || now - machine.lastReport() >= monitorGraceMs)) return "unknown";
  return machine.wasReady() ? "true" : "false";
}

/** The uid of a machine's Node. */
export const uidOf = ({ facts, node }: FakeMachine): string => `uid-${facts.node}${node.deletions > 0 ? `-${node.deletions}` : ""}`;

const osImageOf = memoize((version: string | undefined) => `Talos (${version})`);
const kubeletOf = memoize((configuration: string | undefined) => lineOf(configuration, "kubelet") ?? fakeKubernetes, 1000);
const renewalOf = memoize((count: number) => `renewal ${count}`, 100);

/** Called thousands of times a day for every Node, so it copies as little as possible. */
function viewOf(machine: FakeMachine, now: number): NodeView {
  const { facts, node, host, system } = machine;
  const lastReport = machine.lastReport();
  const { leaseSeconds = 40 } = host;
  const ready = readyOf(machine, now);
  const taints: string[] = [];
  for (const key in node.taints) taints.push(`${key}=${node.taints[key]}`);
  if (node.taintedAt !== undefined) taints.push("node.kubernetes.io/out-of-service=nodeshutdown:NoExecute");
  const view: { -readonly [Key in keyof NodeView]: NodeView[Key] } = {
    name: facts.node,
    machine: machine.name,
    uid: uidOf(machine),
    systemUUID: node.systemUUID ?? facts.uuid ?? "",
    bootID: machine.bootID(),
    osImage: osImageOf(system.running?.version),
    kubeletVersion: kubeletOf(system.configuration),
    ready,
    controlPlane: facts.role === "control-plane",
    unschedulable: node.unschedulable,
    outOfService: node.taintedAt !== undefined,
    taints,
    labels: { ...node.labels },
    gpus: host.hasDra ? { allocatable: 0, capacity: 0 } : { allocatable: gpusOf(machine), capacity: facts.gpus },
    leaseRenewed: host.leaseStuck ? "renewal that got stuck" : renewalOf(Math.floor(lastReport / (leaseSeconds * 250))),
    leaseSeconds,
    addresses: addressesOf(machine),
  };
  if (ready === "false") view.readyReason = notReadyOf(machine, now) ?? "KubeletNotReady";
  if (host.cores !== undefined) view.cores = host.cores;
  if (host.resources) view.resources = { ...host.resources };
  if (host.memory !== undefined) view.memory = host.memory;
  if (node.cordonedBy !== undefined) view.cordonedBy = node.cordonedBy;
  if (machine.sickness.of("full-disk")) view.conditions = pressuresOf(machine);
  if (machine.gpus.conditions.length > 0) view.gpuReports = [...machine.gpus.conditions];
  if (node.workMarks) view.workMarks = node.workMarks;
  if (node.conditions) view.conditions = [...(view.conditions ?? []), ...node.conditions];
  if (node.hold !== undefined) view.hold = node.hold;
  if (node.reported) return view;
  const { leaseRenewed: _none, ...bare } = view;
  return { ...bare, systemUUID: "", bootID: "", osImage: "", kubeletVersion: "", gpus: { allocatable: 0, capacity: 0 }, addresses: [] };
}
