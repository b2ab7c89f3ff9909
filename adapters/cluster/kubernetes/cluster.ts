import type { Clock } from "#events";
import type { ObjectQuery } from "../../checks/port.ts";
import type { Scheduling } from "../../scheduling/port.ts";
import type { Cluster, NodeView, Picture } from "../port.ts";
import { checkAccess } from "./access.ts";
import { readPets, readPodsByMachine } from "./all-pods.ts";
import { applyManifests } from "./apply.ts";
import { createAttachments } from "./attachments.ts";
import { evaluate, rightToRead } from "./checks/conditions.ts";
import { createJobs } from "./checks/jobs.ts";
import { createKubeClient } from "./client.ts";
import { readClockOffset } from "./clock-offset.ts";
import { readComponents, readVersion } from "./components.ts";
import { waitForDetach } from "./detach.ts";
import { drain, previewDrain } from "./drain.ts";
import { evict } from "./evict.ts";
import { refusal } from "./failures.ts";
import { hasGpuPolicy, keepGpuPodsOff, liftGpuTaint, unlabel } from "./gpu-pods.ts";
import { countDraGpus, followGpuTaints, readGpuTaints } from "./gpu-reports.ts";
import { field, text } from "./json.ts";
import type { KubeconfigSource } from "./kubeconfig.ts";
import { approveServing, readServingRequests } from "./kubelet-certificates.ts";
import { cordon, type NodeAccess, readNode, uncordon } from "./nodes.ts";
import { readObjects } from "./objects.ts";
import { missingForOwners, readFailedDaemonPods, readOwnedPods } from "./owners.ts";
import { type Permission, review } from "./permissions.ts";
import { LEASES, startPicture } from "./picture.ts";
import { countReplicas, podView, readPods, readWorkloadSizes } from "./pods.ts";
import { readDesiredReplicas, readPodsAndReplicas, readReplicas } from "./replicas.ts";
import { reportEvent } from "./report.ts";
import { createScheduling } from "./scheduling/mod.ts";
import { readServices } from "./services.ts";
import { settleNode } from "./settle.ts";
import { removeTerminatingPods, taintOutOfService, untaintOutOfService } from "./taint.ts";
import { nodeView, writersOf } from "./view.ts";

/** How a Kubernetes cluster is reached and how its Nodes map to machines. */
export interface KubernetesOptions {
  readonly kubeconfig: KubeconfigSource;
  /** The first part of our marks in the cluster (`<site>/<run>`). */
  readonly site: string;
  /** The Node name of an inventory machine. */
  readonly nodeOf: (machine: string) => string;
  /** The inventory machine of a Node; `undefined` for Nodes that are not in the inventory. */
  readonly machineOf: (node: string) => string | undefined;
  readonly clock: Clock;
  /**
   * The runtime's clock, if it differs from `clock`, as in the lab. It times the waits that runs and controllers measure: drains, and the
   * gathering of changes. Waits for the network stay on `clock`.
   */
  readonly runtimeClock?: Clock;
  readonly timeouts?: KubernetesTimeouts;
  /** Called with the error when the watch loses the API, an Event cannot be written, or a listener of `watch` throws. For the log. */
  readonly onProblem?: (error: unknown) => void;
}

/** In milliseconds: `debounce` and `drainEvery` of `runtimeClock`, and the others of `clock`. */
interface KubernetesTimeouts {
  /** One request with its response. @default 10000 */
  readonly request?: number;
  /** The watch of Nodes counts as dead after this long without data. The API sends a bookmark about once a minute. @default 90000 */
  readonly nodeIdle?: number;
  /** The same for leases, which every kubelet renews every 10 s. @default 30000 */
  readonly leaseIdle?: number;
  /** Longest pause between attempts to reach the API again. @default 15000 */
  readonly maxBackoff?: number;
  /** Changes within this time are reported as one picture. @default 100 */
  readonly debounce?: number;
  /** Time between two checks of a Node that is being drained. @default 5000 */
  readonly drainEvery?: number;
}

/** The port, and what only the Kubernetes API offers. */
export interface KubernetesCluster extends Cluster {
  readonly scheduling: Scheduling;
  /** The items of any collection, such as a custom resource; `undefined` when there is no such resource. */
  readObjects(path: string, signal?: AbortSignal): Promise<readonly unknown[] | undefined>;
  /** Whether the account of the kubeconfig has this permission, according to the API. */
  may(permission: Permission, signal?: AbortSignal): Promise<boolean>;
  /** The right that the condition of a check needs; `undefined` if the cluster has no such kind. */
  rightToRead(objects: ObjectQuery, signal?: AbortSignal): Promise<Permission | undefined>;
  /** Whether the policy of `deploy/kubernetes/gpu-pods.yaml` is in force. */
  hasGpuPolicy(signal?: AbortSignal): Promise<boolean>;
  /** The API server's clock, milliseconds since the epoch; `undefined` if the response has no date. */
  now(signal?: AbortSignal): Promise<number | undefined>;
  close(): Promise<void>;
}

/** The cluster over the Kubernetes API. Throws `LO_CONFIG` when the kubeconfig cannot be used; connects at the first call. */
export function createKubernetesCluster(options: KubernetesOptions): KubernetesCluster {
  const { kubeconfig, site, nodeOf, machineOf, clock, runtimeClock = clock, timeouts = {}, onProblem = () => undefined } = options;
  const { request = 10_000, nodeIdle = 90_000, leaseIdle = 30_000, maxBackoff = 15_000, debounce = 100, drainEvery = 5000 } = timeouts;
  const client = createKubeClient({ kubeconfig, clock, timeoutMs: request });
  const access: NodeAccess = { client, site, nodeOf };
  const volumes = createAttachments(access, clock);
  const stops = new Set<() => Promise<void>>();
  let seen: Picture | undefined;

  const lease = (machine: string, signal?: AbortSignal) =>
    client
      .call({ method: "GET", path: `${LEASES}/${encodeURIComponent(nodeOf(machine))}`, target: machine, operation: "read lease", signal })
      .catch((error: unknown) => {
        if (refusal(error)?.status === 404) return undefined;
        throw error;
      });

  return {
    scheduling: createScheduling(access, { clock, runtimeClock, idleMs: nodeIdle, maxBackoffMs: maxBackoff, onProblem }, stops),
    checks: { evaluate: (machine, check, signal) => evaluate(access, machine, check, signal), ...createJobs(access) },
    async node(machine, signal) {
      const read = await readNode(access, machine, "read node", signal);
      return read && nodeView(read.node, await lease(machine, signal), machineOf);
    },
    async writersOf(machine, what, signal) {
      return writersOf((await readNode(access, machine, "read node", signal))?.node, what);
    },
    async nodes(signal) {
      const list = async (path: string) => (await client.list({ path, target: path, operation: "list", signal })).items;
      const [nodes, leases] = await Promise.all([list("/api/v1/nodes"), list(LEASES)]);
      const leaseOf = new Map(leases.map((one) => [text(field(one, "metadata", "name")), one]));
      return nodes.flatMap((node): NodeView[] => {
        const view = nodeView(node, leaseOf.get(text(field(node, "metadata", "name"))), machineOf);
        return view ? [view] : [];
      });
    },
    cordon: (machine, by, signal) => cordon(access, machine, by, signal),
    uncordon: (machine, by, signal) => uncordon(access, machine, by, signal),
    async drain(machine, asked, signal) {
      const pace = { clock: runtimeClock, everyMs: drainEvery, signal };
      const report = await drain(access, machine, { ...asked, ...pace });
      if (asked.detachMs && !report.undecided) await waitForDetach(access, machine, { ...pace, ...volumes, withinMs: asked.detachMs });
      return report;
    },
    previewDrain: (machine, signal, approved) => previewDrain(access, machine, { approved, signal }),
    pods: async (machine, signal) => (await readPods(access, machine, signal)).map(podView),
    pets: (signal) => readPets(access, machineOf, signal),
    podsByMachine: (signal) => readPodsByMachine(access, machineOf, signal),
    podsWithOwners: (machine, signal) => readOwnedPods(access, machine, signal),
    missingForOwners: (signal) => missingForOwners(client, signal),
    failedDaemonPods: (machine, signal) => readFailedDaemonPods(access, machine, signal),
    evict: async (machine, pod, signal) => (await evict(access, machine, pod, signal))?.why,
    workloadSizes: (workloads, signal) => readWorkloadSizes(access, workloads, signal),
    replicas: (workloads, signal, only) => countReplicas(access, workloads, signal, only && access.nodeOf(only.readyWithout)),
    desiredReplicas: (workload, signal) => readDesiredReplicas(client, workload, signal),
    replicaStates: (namespace, signal) => readReplicas(access, namespace, signal),
    podsAndReplicas: (machine, signal) => readPodsAndReplicas(access, machine, signal),
    ...volumes,
    taintOutOfService: (machine, permit, proof) => taintOutOfService(access, machine, permit, proof),
    removeTerminatingPods: (machine, proof, signal) => removeTerminatingPods(access, machine, proof, signal),
    untaintOutOfService: (machine, signal) => untaintOutOfService(access, machine, signal),
    keepGpuPodsOff: (machine, gate, signal) => keepGpuPodsOff(access, machine, gate, signal),
    liftGpuTaint: (machine, signal) => liftGpuTaint(access, machine, signal),
    unlabel: (machine, key, signal) => unlabel(access, machine, key, signal),
    hasGpuPolicy: (signal) => hasGpuPolicy(client, signal),
    settle: (machine, settings, signal) => settleNode(access, machine, settings, signal),
    load: async (signal) => (await import("./scheduling/read-once.ts")).readLoad(client, signal),
    servingRequests: (signal) => readServingRequests(client, signal),
    // The request names a Node. The permit names the machine for which the request was checked.
    approveServing: (request, permit) => approveServing(client, permit.machine, request, permit),
    apply: (manifests, signal) => applyManifests(client, clock, manifests, signal),
    version: (signal) => readVersion(client, signal),
    services: (signal) => readServices(client, signal),
    checkAccess: (signal) => checkAccess(client, signal),
    clockOffset: (signal) => readClockOffset(client, clock, signal),
    components: (machine, signal) => readComponents(access, machine, signal),
    report: (machine, event, signal) => reportEvent(access, clock, machine, event, signal).catch(onProblem),
    async watch(onChange) {
      const stopPicture = startPicture({
        client,
        clock,
        runtimeClock,
        machineOf,
        onChange(picture) {
          seen = picture;
          onChange(picture);
        },
        onProblem,
        debounceMs: debounce,
        nodeIdleMs: nodeIdle,
        leaseIdleMs: leaseIdle,
        maxBackoffMs: maxBackoff,
      });
      const stop = async () => {
        stops.delete(stop);
        seen = undefined;
        await stopPicture();
      };
      stops.add(stop);
      return stop;
    },
    gpuTaints: (machine, signal) => readGpuTaints(client, nodeOf(machine), signal),
    draGpus: (machine, signal) => countDraGpus(client, nodeOf(machine), signal),
    watchGpuTaints: (onChange, signal) => followGpuTaints({ client, clock, idleMs: nodeIdle, machineOf }, onChange, signal),
    seen: () => seen,
    readObjects: (path, signal) => readObjects(client, path, signal),
    rightToRead: (objects, signal) => rightToRead(client, objects, signal),
    may: (permission, signal) => review(client, permission, signal),
    now: (signal) => client.now(signal),
    async close() {
      await Promise.all([...stops].map((stop) => stop()));
      await client.close();
    },
  };
}
