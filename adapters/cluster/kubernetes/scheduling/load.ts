import { isSameJson } from "#events";
import type { BoundPod, Load, NodeLoad, PendingPod } from "../../../scheduling/port.ts";
import { refusal } from "../failures.ts";
import { claimFacts, classFacts, devicesOf, newest, sliceFacts } from "./devices.ts";
import { lastingTaints, nodeFacts, nodeLoad } from "./node.ts";
import { completePod, type PodFacts, podFacts, type Related, volumeFacts } from "./pod.ts";
import { createTable, type Table } from "./table.ts";

const dra = "/apis/resource.k8s.io/v1";

/** Whether an error only says that the cluster has no dynamic resource allocation, as before Kubernetes 1.34. */
export const isAbsent = (path: string, error: unknown): boolean => path.startsWith(dra) && refusal(error)?.status === 404;

/** The collections that the scheduler reads, and the load that follows from them. */
export interface LoadIndex {
  readonly tables: Readonly<Record<"nodes" | "pods" | "volumes" | "slices" | "claims" | "classes", Table<unknown>>>;
  readonly related: Related;
  /** Computes only the Nodes and pending pods that changes have touched. The same object if none of them has changed. */
  load(): Load;
}

/** Creates an index with empty tables. @param taints returns the taints of a Node that count */
export function createLoadIndex(taints = lastingTaints): LoadIndex {
  const stale = { nodes: new Set<string>(), pending: new Set<string>(), classes: false };
  const touchPod = ({ node, pod }: PodFacts) => (node ? stale.nodes.add(node) : stale.pending.add(pod.name));

  const nodes = createTable({
    path: "/api/v1/nodes",
    keep: (node) => nodeFacts(node, taints),
    touched: (_, name) => stale.nodes.add(name),
  });
  const pods = createTable<PodFacts>({
    path: "/api/v1/pods?fieldSelector=status.phase!=Succeeded,status.phase!=Failed",
    keep(object) {
      const facts = podFacts(object);
      return typeof facts === "string" ? undefined : facts;
    },
    // The name of a Node has no slash, so it differs from the other keys.
    keys: ({ node, uses }) => (uses ? [node, ...uses.volumes, ...uses.claims.map(({ name }) => name)] : [node]),
    touched: touchPod,
  });
  const volumes = createTable({
    path: "/api/v1/persistentvolumes",
    keep: volumeFacts,
    keys: ({ claim }) => [claim],
    touched: ({ claim }) => pods.find(claim).forEach(touchPod),
  });
  const slices = createTable({
    path: `${dra}/resourceslices`,
    keep: sliceFacts,
    keys: (slice) => [slice.node, ...devicesOf(slice).map(([id]) => id)],
    touched: ({ node }) => stale.nodes.add(node),
  });
  const claims = createTable({
    path: `${dra}/resourceclaims`,
    keep: claimFacts,
    keys: ({ devices }) => devices,
    touched({ devices }, name) {
      pods.find(name).forEach(touchPod);
      for (const { node } of devices.flatMap(slices.find)) stale.nodes.add(node);
    },
  });
  const classes = createTable({
    path: `${dra}/deviceclasses`,
    keep: classFacts,
    touched() {
      stale.classes = true;
    },
  });
  const related: Related = { volumes: volumes.find, claim: (name) => claims.rows.get(name), deviceClass: (name) => classes.rows.get(name) };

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
    const pod = facts?.node === "" ? completePod(facts, related) : undefined;
    if (typeof pod !== "object") return undefined;
    return before && isSameJson(before, pod) ? before : pod;
  };

  const loads = new Map<string, NodeLoad>();
  const waiting = new Map<string, PendingPod>();
  let load: Load = { pending: [], nodes: new Map() };
  return {
    tables: { nodes, pods, volumes, slices, claims, classes },
    related,
    load() {
      if (stale.classes) {
        for (const facts of pods.rows.values()) if (facts.uses) touchPod(facts);
        for (const { node } of slices.rows.values()) stale.nodes.add(node);
        stale.classes = false;
      }
      if (refresh(loads, stale.nodes, computeNode)) load = { ...load, nodes: new Map(loads) };
      if (refresh(waiting, stale.pending, computePending)) load = { ...load, pending: [...waiting.values()] };
      return load;
    },
  };
}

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
