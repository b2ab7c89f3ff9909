import { isSameJson } from "#events";
import type { BoundPod, Load, NodeLoad, PendingPod } from "../../../scheduling/port.ts";
import { refusal } from "../failures.ts";
import { field } from "../json.ts";
import { completePod, type Related } from "./complete.ts";
import { claimFacts, classFacts, devicesOf, newest, sliceFacts } from "./devices.ts";
import { lastingTaints, nodeFacts, nodeLoad } from "./node.ts";
import { asWaiting, type PodFacts, podFacts } from "./pod.ts";
import { createTable, type Table } from "./table.ts";
import { capacityFacts, storageClassFacts, volumeClaimFacts, volumeFacts } from "./volumes.ts";

const dra = "/apis/resource.k8s.io/v1";
const storage = "/apis/storage.k8s.io/v1";

/** Whether an error only says that the cluster has no dynamic resource allocation, as before Kubernetes 1.34. */
export const isAbsent = (path: string, error: unknown): boolean => path.startsWith(dra) && refusal(error)?.status === 404;

/** Whether an error only withholds a collection that scaling can do without. */
export const isWithheld = ({ optional }: Table<unknown>, error: unknown): boolean =>
  optional && [403, 404].includes(refusal(error)?.status ?? 0);

type Name = "nodes" | "pods" | "volumes" | "slices" | "claims" | "classes" | "volumeClaims" | "storageClasses" | "capacities" | "drivers";

/** The collections that the scheduler reads, and the load that follows from them. */
export interface LoadIndex {
  readonly tables: Readonly<Record<Name, Table<unknown>>>;
  readonly related: Related;
  /** Computes only the Nodes and pending pods that changes have touched. The same object if none of them has changed. */
  load(): Load;
}

/** Creates an index with empty tables. @param taints returns the taints of a Node that count */
export function createLoadIndex(taints = lastingTaints): LoadIndex {
  /** `claims`: the waiting pods that use them. `free`: all waiting pods that use any. `classes`: all pods that do, and all devices. */
  const stale = { nodes: new Set<string>(), pending: new Set<string>(), claims: new Set<string>(), free: false, classes: false };
  const touchPod = ({ direct, node, pod }: PodFacts) => {
    if (node) stale.nodes.add(node);
    if (!node || direct) stale.pending.add(pod.name);
  };
  const touchFree = () => {
    stale.free = true;
  };
  const touchDevices = (node: string) => (node ? stale.nodes.add(node) : touchFree());
  const optional = { optional: true, toggled: touchFree, touched: touchFree } as const;

  const nodes = createTable({
    path: "/api/v1/nodes",
    keep: (node) => nodeFacts(node, taints),
    touched(_, name) {
      stale.nodes.add(name);
      pods.find(name).forEach(touchPod);
    },
  });
  const pods = createTable<PodFacts>({
    path: "/api/v1/pods?fieldSelector=status.phase!=Succeeded,status.phase!=Failed",
    keep(object) {
      const facts = podFacts(object);
      return typeof facts === "string" ? undefined : facts;
    },
    // The name of a Node has no slash, so it differs from the other keys.
    keys: ({ node, uses }) => (uses ? [node, ...uses.volumes, ...uses.claims.map(({ name }) => name)] : [node]),
    touched(facts) {
      touchPod(facts);
      // A claim means something else to a pod when others use it too.
      for (const name of facts.uses?.volumes ?? []) {
        const claim = volumeClaims.rows.get(name);
        if (claim?.exclusive || claim?.wants) stale.claims.add(name);
      }
      for (const { name, own } of facts.uses?.claims ?? []) if (!own) stale.claims.add(name);
    },
  });
  const volumes = createTable({
    path: "/api/v1/persistentvolumes",
    keep: volumeFacts,
    keys: ({ claim, free }) => [free ? freeIn(free.storageClass) : claim],
    touched: ({ claim, free }) => (free ? touchFree() : pods.find(claim).forEach(touchPod)),
  });
  const slices = createTable({
    path: `${dra}/resourceslices`,
    keep: sliceFacts,
    keys: (slice) => [slice.node, ...devicesOf(slice).map(([id]) => id)],
    touched: ({ node }) => touchDevices(node),
  });
  const claims = createTable({
    path: `${dra}/resourceclaims`,
    keep: claimFacts,
    keys: ({ devices }) => devices,
    touched({ devices }, name) {
      pods.find(name).forEach(touchPod);
      for (const { node } of devices.flatMap(slices.find)) touchDevices(node);
    },
  });
  const classes = createTable({
    path: `${dra}/deviceclasses`,
    keep: classFacts,
    touched() {
      stale.classes = true;
    },
  });
  const volumeClaims = createTable({
    path: "/api/v1/persistentvolumeclaims",
    ...optional,
    keep: volumeClaimFacts,
    touched: (_, name) => stale.claims.add(name),
  });
  const storageClasses = createTable({ path: `${storage}/storageclasses`, ...optional, keep: storageClassFacts });
  const capacities = createTable({
    path: `${storage}/csistoragecapacities`,
    ...optional,
    keep: capacityFacts,
    keys: ({ storageClass }) => [storageClass],
  });
  const drivers = createTable({
    path: `${storage}/csidrivers`,
    ...optional,
    keep: (driver) => field(driver, "spec", "storageCapacity") === true || undefined,
  });
  const computed = new Map<string, unknown>();
  const related: Related = {
    volumes: volumes.find,
    freeVolumes: (storageClass) => volumes.find(freeIn(storageClass)),
    knowsClaims: () => volumeClaims.isRead() && storageClasses.isRead(),
    volumeClaim: (name) => volumeClaims.rows.get(name),
    storageClass: (name) => storageClasses.rows.get(name),
    capacities: (storageClass, driver) => (drivers.rows.has(driver) ? capacities.find(storageClass) : undefined),
    claim: (name) => claims.rows.get(name),
    deviceClass: (name) => classes.rows.get(name),
    reachable: () =>
      newest(slices.find("")).flatMap((slice) =>
        devicesOf(slice).flatMap(([id, device], at) =>
          device.taints ? [] : { device, nodes: slice.reach?.[at] ?? [], isFree: claims.find(id).length === 0 },
        ),
      ),
    users: pods.find,
    once<Value>(key: string, compute: () => Value) {
      if (!computed.has(key)) computed.set(key, compute());
      return computed.get(key) as Value;
    },
  };

  const completed = new WeakMap<PodFacts, BoundPod>();
  const bound = (facts: PodFacts): BoundPod => {
    if (!facts.uses) return facts.pod;
    const [before, result] = [completed.get(facts), completePod(facts, related)];
    const pod = typeof result === "string" ? { ...facts.pod, unmovable: result } : result;
    if (before?.shape === pod.shape && before.unmovable === pod.unmovable) return before;
    completed.set(facts, pod);
    return pod;
  };
  const computeNode = (name: string, before: NodeLoad | undefined) => {
    const facts = nodes.rows.get(name);
    if (!facts) return undefined;
    const all = pods.find(name);
    const devices = newest(slices.find(name))
      .flatMap(devicesOf)
      .sort(([a], [b]) => (a < b ? -1 : 1));
    const here = {
      pods: all.filter(({ daemon }) => !daemon).map(bound),
      daemons: all.filter(({ daemon }) => daemon).map(({ pod }) => pod),
      devices: devices.map(([, device]) => device),
      freeDevices: devices.filter(([id]) => claims.find(id).length === 0).map(([, device]) => device),
    };
    return nodeLoad(facts, here, [...classes.rows.values()], before);
  };
  const computePending = (name: string, before: PendingPod | undefined) => {
    const facts = pods.rows.get(name);
    const waitsForItsNode = facts?.direct && nodes.rows.get(facts.node)?.ready !== true;
    const pod = facts?.node === "" ? completePod(facts, related) : waitsForItsNode && asWaiting(facts);
    if (typeof pod !== "object") return undefined;
    return before && isSameJson(before, pod) ? before : pod;
  };

  const loads = new Map<string, NodeLoad>();
  const waiting = new Map<string, PendingPod>();
  let load: Load = { pending: [], nodes: new Map() };
  return {
    tables: { nodes, pods, volumes, slices, claims, classes, volumeClaims, storageClasses, capacities, drivers },
    related,
    load() {
      if (stale.classes) {
        for (const facts of pods.rows.values()) if (facts.uses) touchPod(facts);
        for (const { node } of slices.rows.values()) stale.nodes.add(node);
        stale.classes = false;
      }
      const users = stale.free ? pods.find("").filter(({ uses }) => uses) : [...stale.claims].flatMap(pods.find);
      for (const facts of users) if (facts.node === "") touchPod(facts);
      stale.free = false;
      stale.claims.clear();
      computed.clear();
      if (refresh(loads, stale.nodes, computeNode)) load = { ...load, nodes: new Map(loads) };
      if (refresh(waiting, stale.pending, computePending)) load = { ...load, pending: [...waiting.values()] };
      return load;
    },
  };
}

/** The key of a class's free volumes. It differs from the name of any claim. */
const freeIn = (storageClass: string) => `free ${storageClass}`;

/** Computes the stale values again, and returns whether any has changed. */
function refresh<T>(values: Map<string, T>, stale: Set<string>, compute: (name: string, before: T | undefined) => T | undefined): boolean {
  let changed = false;
  for (const name of stale) {
    const value = compute(name, values.get(name));
    changed ||= value !== values.get(name);
    if (value === undefined) values.delete(name);
    else values.set(name, value);
  }
  stale.clear();
  return changed;
}
