import { setTimeout as pause } from "node:timers/promises";
import { refusal } from "#adapters/cluster/kubernetes/failures.ts";
import { explain, systemClock } from "#events";
import { isOutage } from "#events/runtime/run/waits.ts";
import type { Host } from "#test/lab/host.ts";
import { resourceSlice } from "#test/lab/kube-devices.ts";
import { lease, newNode, reported } from "#test/lab/kube-node.ts";
import { plainKubelet } from "#test/lab/kube-nodes.ts";
import type { SimNode, SimPod } from "#test/lab/kube-objects.ts";
import type { Call } from "./kubernetes.ts";

/** A machine of the lab as a member of a real cluster. Its Node has the name of the host. */
export interface StandIn {
  readonly host: Host;
  readonly labels?: Record<string, string>;
  /** Published in a ResourceSlice. The host's own GPUs are reported as a device plugin does. */
  readonly devices?: readonly object[];
  /** How often it renews its lease. @default 5000 */
  readonly renewMs?: number;
}

const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
/** From the end of a pod's containers until its volumes are unmounted. */
const unmountMs = 1500;
/** From Ready until the device plugin has registered. */
const pluginMs = 1000;

/**
 * Acts as a kubelet while the host's operating system is up: registers or adopts the Node once for each boot, reports its status, renews
 * its lease, and marks its pods as running. Like a real one, it is Ready before it has its GPUs, and it reports the end of a pod before it
 * deletes it. Returns a function that stops it.
 */
export function startKubelet(call: Call, { devices, host, labels = {}, renewMs = 5000 }: StandIn): () => Promise<void> {
  const path = `/api/v1/nodes/${host.name}`;
  const kubelet = () => plainKubelet({ host, node: host.name, labels });
  const create = (collection: string, object: object) =>
    call("POST", collection, object).catch((error: unknown) => {
      if (refusal(error)?.status !== 409) throw error;
    });
  let registered: string | undefined;
  let registeredAt = 0;
  let renewedAt = Number.NEGATIVE_INFINITY;
  let offersGpus = false;
  /** When the containers of each pod that is being deleted have ended, by its uid. */
  const endedAt = new Map<string | undefined, number>();

  const report = async () => {
    const node = (await call("GET", path)) as SimNode;
    const before = { ...node, status: { ...newNode(kubelet()).status, ...node.status } };
    const { status } = reported(before, {
      host,
      kubelet: kubelet(),
      address: "127.0.0.1",
      gpus: offersGpus ? host.gpusUp() : 0,
      networked: true,
      clock: systemClock,
    });
    const ownerReferences = [{ apiVersion: "v1", kind: "Node", name: host.name, uid: node.metadata.uid }];
    const owned = (object: { metadata: object }) => ({ ...object, metadata: { ...object.metadata, ownerReferences } });
    const renewed = owned(lease(host.name, systemClock));
    if (!(await create(leases, renewed))) await call("PATCH", `${leases}/${host.name}`, renewed);
    if (devices && offersGpus) await create("/apis/resource.k8s.io/v1/resourceslices", owned(resourceSlice(host.name, devices)));
    await call("PATCH", `${path}/status`, { status });
    renewedAt = systemClock.mono();
  };
  const end = async (pod: string, uid: string | undefined): Promise<void> => {
    const since = endedAt.get(uid);
    if (since === undefined) {
      await call("PATCH", `${pod}/status`, { status: { phase: "Succeeded", conditions: [{ type: "Ready", status: "False" }] } });
      endedAt.set(uid, systemClock.mono());
    } else if (systemClock.mono() - since > unmountMs) await call("DELETE", pod, { gracePeriodSeconds: 0, preconditions: { uid } });
  };
  const tick = async () => {
    if (registered !== host.bootId()) {
      await create("/api/v1/nodes", newNode(kubelet()));
      registered = host.bootId();
      offersGpus = false;
      registeredAt = systemClock.mono();
      await report();
    } else if (!offersGpus && systemClock.mono() - registeredAt > pluginMs) {
      offersGpus = true;
      await report();
    } else if (systemClock.mono() - renewedAt > renewMs) await report();
    const { items } = (await call("GET", `/api/v1/pods?fieldSelector=spec.nodeName=${host.name}`)) as { items: SimPod[] };
    for (const { metadata, status } of items) {
      const pod = `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`;
      const conditions = [...(status.conditions ?? []), { type: "Ready", status: "True" }];
      if (metadata.deletionTimestamp) await end(pod, metadata.uid);
      else if (status.phase === "Pending") await call("PATCH", `${pod}/status`, { status: { phase: "Running", conditions } });
    }
  };

  // A test may stop the API.
  const warn = (error: unknown) => isOutage(error) || console.warn(`kubelet of ${host.name}: ${explain(error)}`);
  let stopped = false;
  const running = (async () => {
    for (; !stopped; await pause(200)) {
      if (host.osUp()) await tick().catch(warn);
    }
  })();
  return async () => {
    stopped = true;
    await running;
  };
}
