import { type Cluster, type NodeView, podName } from "#adapters/cluster/port.ts";
import {
  bucketCopy,
  builtinTypeOf,
  counted,
  createRuns,
  gpuPodsCrashed,
  gpusRecord,
  lightsout,
  listed,
  minuteMs,
  type Problem,
  program,
  type Round,
  type RuntimeContext,
  resyncMs,
  type SiteController,
  stableId,
  storeChanges,
  withRest,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { nodeChanges } from "../../shared/fleet/node-changes.ts";
import { type CrashedPod, readCrashedPods } from "../probes/crashed-pods.ts";
import { acceptsGpuPods, hasBrokenGpu } from "../rules/crashed-pods.ts";

const roundMs = 20_000;
/** An eviction that has not removed its pod within this time is reported, and requested again. */
const patienceMs = 5 * minuteMs;
/** A pod that must stay may look healthy between two crashes. Its problem ends only after this time, so that it does not notify again. */
const calmMs = 15 * minuteMs;

/** A crashed pod, with when it was last seen crashed and since when nothing has kept it. */
type Tracked = CrashedPod & { readonly seenAt: number; readonly leavingSince: number | undefined };

/** What the controller remembers about a machine while a GPU is broken. All times are on the monotonic clock. */
interface Watched {
  /** Whether new GPU pods are kept off the machine. Until then, nothing is evicted. */
  readonly isClosed: boolean;
  /** For each workload, the uids of the machine's pods at the workload's first eviction. */
  readonly uidsBefore: Map<string, readonly string[]>;
  pods: readonly Tracked[];
  dueAt: number;
}

/** Describes each pod that must stay, or whose eviction is overdue. */
function stuckPods({ pods }: Watched, now: number): { readonly pod: Tracked; readonly text: string }[] {
  return pods.flatMap((pod) => {
    if (pod.leavingSince !== undefined && now - pod.leavingSince < patienceMs) return [];
    const why = pod.whyStays ?? (pod.isTerminating ? "it is still terminating" : "gpu-evict has not evicted it");
    return { pod, text: `${podName(pod)} (${why})` };
  });
}

function findProblems(watched: ReadonlyMap<string, Watched>, now: number): Problem[] {
  const stuck = [...watched].flatMap(([machine, state]) =>
    stuckPods(state, now).map((one) => ({ ...one, machine, isClosed: state.isClosed })),
  );
  // A repair that cannot start has its own notification, so the pods of all such machines are only one problem.
  return [...Map.groupBy(stuck, ({ isClosed, machine }) => (isClosed ? machine : undefined))].map(([subject, group]) => {
    const machines = [...new Set(group.map(({ machine }) => machine))];
    const needsOperator = group.some(({ isClosed, pod }) => isClosed || pod.isRestricted);
    return {
      kind: "gpu-pods-stuck",
      severity: needsOperator ? "normal" : "news",
      ...(subject === undefined ? { afterMs: minuteMs } : { subject }),
      machines,
      what: `${counted(group.length, "crashed GPU pod")} cannot leave ${listed(machines)}: ${listed(group.map(({ text }) => text))}`,
      why: "A GPU is faulty, and Kubernetes restarts a crashed pod on the same cards",
      hands: "Remove the obstacle, or delete the pod if it can run elsewhere",
      commands: group
        .slice(0, 1)
        .flatMap(({ machine, pod }) => [lightsout("why", machine), program("kubectl", "-n", pod.namespace, "describe", "pod", pod.name)]),
    };
  });
}

/** Starts `gpu-evict` for the crashed pods of machines with a broken GPU, and reports the pods that stay. Other machines cost no request. */
export function crashedPodsController(runtime: RuntimeContext, ports: Ports, observed: Pick<Cluster, "watch">): SiteController | undefined {
  const { bus, clock, picture, site, store } = runtime;
  const { cluster, inventory } = ports;
  if (!inventory.machines().some(({ gpuFaults }) => gpuFaults)) return undefined;
  let watched: ReadonlyMap<string, Watched> | undefined;

  const requestEviction = async (machine: string, pods: readonly CrashedPod[]): Promise<void> => {
    if ((await createRuns(store).open(machine)).some(({ event }) => builtinTypeOf(event) === gpuPodsCrashed.type)) return;
    const uids = pods.map(({ uid }) => uid);
    const id = stableId(gpuPodsCrashed.type, machine, Math.floor(clock.now() / patienceMs), ...uids);
    await bus.publish(gpuPodsCrashed, { machine, uids }, { id, source: `lightsout/${site}/gpus` });
  };

  const track = (pod: CrashedPod, { pods, uidsBefore }: Watched): Tracked => {
    // A replacement that ignores the label, for example through `nodeName`, would be evicted without end.
    const hasReturned = uidsBefore.get(pod.workload)?.includes(pod.uid) === false;
    const whyStays = pod.whyStays ?? (hasReturned ? "it replaces an evicted pod, and was placed on the same machine" : undefined);
    const leavingSince = pods.find(({ uid }) => uid === pod.uid)?.leavingSince ?? clock.mono();
    return { ...pod, whyStays, seenAt: clock.mono(), leavingSince: whyStays === undefined ? leavingSince : undefined };
  };

  /** The pods that had to stay and are still on the machine, but run at this moment. */
  const betweenCrashes = async (
    machine: string,
    { pods }: Watched,
    crashed: readonly CrashedPod[],
    signal: AbortSignal,
  ): Promise<Tracked[]> => {
    const recent = pods.filter(({ seenAt, whyStays }) => whyStays !== undefined && clock.mono() - seenAt < calmMs);
    const calm = recent.filter((pod) => !crashed.some(({ uid }) => uid === pod.uid));
    const present = calm.length > 0 ? await cluster.podsWithOwners(machine, signal) : [];
    return calm.filter((pod) => present.some(({ uid }) => uid === pod.uid));
  };

  const check = async (machine: string, state: Watched, signal: AbortSignal): Promise<void> => {
    const { crashed, uids } = await readCrashedPods(machine, ports, signal);
    state.pods = [...crashed.map((pod) => track(pod, state)), ...(await betweenCrashes(machine, state, crashed, signal))];
    const evictable = state.pods.filter(({ isTerminating, whyStays }) => !isTerminating && whyStays === undefined);
    for (const { workload } of evictable) if (!state.uidsBefore.has(workload)) state.uidsBefore.set(workload, uids);
    if (evictable.length > 0) await requestEviction(machine, evictable);
    // In a mass failure no repair starts, and the pods of many machines would be read for nothing.
    state.dueAt = clock.mono() + (state.isClosed ? minuteMs : patienceMs);
  };

  const stateOf = (machine: string, node: NodeView): Watched => {
    const known = watched?.get(machine);
    const isClosed = !acceptsGpuPods(node);
    return known?.isClosed === isClosed ? known : { isClosed, uidsBefore: new Map(), pods: [], dueAt: clock.mono() };
  };

  const controller: SiteController = {
    name: "gpu-pods",
    task: "move crashed pods off faulty GPUs",
    runsOn: "leader",
    source: "gpu-pods",
    everyMs: roundMs,
    lead: () => () => {
      watched = undefined;
    },
    async reconcile({ each, signal }: Round): Promise<number | undefined> {
      const { nodes = [], reachable } = cluster.seen() ?? {};
      if (!reachable) return undefined;
      const seen = await bucketCopy(picture, "seen");
      const broken = new Map<string, Watched>();
      for (const node of nodes) {
        const { machine } = node;
        if (machine === undefined || !inventory.has(machine)) continue;
        if (hasBrokenGpu(inventory.machine(machine), node, gpusRecord.in(seen, machine), site)) broken.set(machine, stateOf(machine, node));
      }
      const due = [...broken].filter(([, { dueAt }]) => dueAt <= clock.mono());
      try {
        await each(due, 8, ([machine, state]) => check(machine, state, signal));
      } finally {
        watched = broken;
      }
      return broken.size > 0 ? undefined : resyncMs;
    },
    problems: async () => watched && findProblems(watched, clock.mono()),
  };
  return withRest({ clock, inputs: [...storeChanges(runtime), nodeChanges(observed)], settles: true }, controller);
}
