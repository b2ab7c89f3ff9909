import { setTimeout as pause } from "node:timers/promises";
import { expect } from "vitest";
import { field, items, textAt } from "#adapters/cluster/kubernetes/json.ts";
import type { Scheduling } from "#adapters/scheduling/port.ts";
import { createBareFleet } from "#test/functions/scaling/bare-fleet.ts";
import type { Call } from "./kubernetes.ts";
import { type Case, type Manifest, pods } from "./planner-cases.ts";

const [core, dra, storage] = ["/api/v1", "/apis/resource.k8s.io/v1", "/apis/storage.k8s.io/v1"];
const paths: Readonly<Record<string, string>> = {
  Pod: `${core}/namespaces/default/pods`,
  Node: `${core}/nodes`,
  PersistentVolumeClaim: `${core}/namespaces/default/persistentvolumeclaims`,
  PersistentVolume: `${core}/persistentvolumes`,
  RuntimeClass: "/apis/node.k8s.io/v1/runtimeclasses",
  PriorityClass: "/apis/scheduling.k8s.io/v1/priorityclasses",
  StorageClass: `${storage}/storageclasses`,
  CSIDriver: `${storage}/csidrivers`,
  CSINode: `${storage}/csinodes`,
  CSIStorageCapacity: `${storage}/namespaces/default/csistoragecapacities`,
  DeviceClass: `${dra}/deviceclasses`,
  ResourceSlice: `${dra}/resourceslices`,
  ResourceClaim: `${dra}/namespaces/default/resourceclaims`,
  ResourceClaimTemplate: `${dra}/namespaces/default/resourceclaimtemplates`,
};

export const soon = <T>(read: () => T) => expect.poll(read, { timeout: 60_000, interval: 20 });
export const nameOf = ({ metadata }: Manifest) => metadata.name;
export const nodeOf = (one: Manifest) => (one.kind === "CSINode" ? nameOf(one) : textAt(one, "spec", "nodeName"));
const reasonOf = (pod: Manifest) => textAt(items(field(pod, "status", "conditions"))[0], "reason");

/** The objects of a cluster that has no kubelets. The test plays those, a CSI provisioner, and other schedulers. */
export function createObjects(call: Call) {
  const list = async (kind: string) =>
    (items(field(await call("GET", paths[kind] ?? ""), "items")) as Manifest[]).map((one) => ({ ...one, kind }));
  const create = (one: Manifest) => call("POST", paths[one.kind] ?? "", one);
  const at = (one: Manifest) => `${paths[one.kind]}/${nameOf(one)}`;
  const remove = async (one: Manifest) => {
    await call("DELETE", at(one), { gracePeriodSeconds: 0 }).catch(() => undefined);
    if (one.metadata.finalizers) await call("PATCH", at(one), { metadata: { finalizers: null } }).catch(() => undefined);
  };
  const provision = async (claim: Manifest) => {
    const node = textAt(claim, "metadata", "annotations", "volume.kubernetes.io/selected-node");
    if (!node || textAt(claim, "spec", "volumeName")) return;
    const spec = {
      capacity: field(claim, "spec", "resources", "requests"),
      accessModes: field(claim, "spec", "accessModes"),
      storageClassName: field(claim, "spec", "storageClassName"),
      csi: { driver: "csi.test", volumeHandle: claim.metadata.uid },
      claimRef: { namespace: "default", name: nameOf(claim), uid: claim.metadata.uid },
      nodeAffinity: {
        required: { nodeSelectorTerms: [{ matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values: [node] }] }] },
      },
    };
    await create({ kind: "PersistentVolume", metadata: { name: `for-${nameOf(claim)}` }, spec }).catch(() => undefined);
  };
  const scheduleGang = async (style: Case["standIn"], gang: readonly Manifest[]) => {
    const free = (await list("Node")).filter(
      (one) => !field(one, "spec", "unschedulable") && field(one, "status", "allocatable", "nvidia.com/gpu"),
    );
    for (const [index, pod] of gang.entries()) {
      const [target, reason] = [free[index], style === "volcano" && index < free.length ? "Schedulable" : "Unschedulable"];
      if (nodeOf(pod)) continue;
      const binding = target && free.length >= gang.length && { metadata: { name: nameOf(pod) }, target: { name: nameOf(target) } };
      const conditions = [{ type: "PodScheduled", status: "False", reason }];
      if (binding) await call("POST", `${at(pod)}/binding`, binding);
      else if (reasonOf(pod) !== reason) await call("PATCH", `${at(pod)}/status`, { status: { conditions } });
    }
  };
  /** Admission has tainted a new Node as not ready. */
  const open = (node: Manifest) =>
    call("PATCH", at(node), { spec: { unschedulable: null, taints: field(node, "spec", "taints") ?? null } });
  let markers = 0;
  /** Returns when the scheduler has come to a pod that was queued last. So a busy host makes the test slower, and not wrong. */
  const drainQueue = async () => {
    const [marker] = pods(`marker-${markers++}`, 1, { nodeSelector: { no: "where" } }) as [Manifest];
    await create(marker);
    await soon(async () => reasonOf((await call("GET", at(marker))) as Manifest)).toBe("Unschedulable");
    await remove(marker);
  };
  return {
    create,
    remove,
    open,
    /** As a wake does: the Nodes come cordoned, get their DaemonSets and devices, and are uncordoned. */
    async start(nodes: readonly Manifest[], theirs: readonly Manifest[]) {
      for (const node of nodes) await create({ ...node, spec: { ...node.spec, unschedulable: true } });
      for (const one of theirs) {
        await create(one);
        // Admission reads classes from a cache.
        if (["PriorityClass", "RuntimeClass"].includes(one.kind)) await pause(1000);
      }
      if (theirs.length > 0) await pause(300);
      await Promise.all(nodes.map(open));
    },
    async clear() {
      const all = async () => (await Promise.all(Object.keys(paths).map(list))).flat().filter((one) => !nameOf(one).startsWith("system-"));
      for (let found = await all(); found.length > 0; found = await all()) await Promise.all(found.map(remove));
    },
    /** Waits until the scheduler has nothing more to say, and returns the pods of the case. */
    async settle(it: Case, retryMs: number): Promise<Manifest[]> {
      const names = it.pods.map(nameOf);
      const hasVolumes = /"(persistentVolumeClaim|ephemeral)"/.test(JSON.stringify(it.pods));
      // The scheduler looks at a pod's volumes once a second.
      const quietMs = it.slow || hasVolumes ? 3500 : retryMs;
      for (let [last, since] = ["", 0]; ; await pause(100)) {
        const isLast = last !== "" && Date.now() - since > quietMs;
        if (isLast) await drainQueue();
        const all = await list("Pod");
        await Promise.all(all.filter(({ metadata }) => metadata.deletionTimestamp).map(remove));
        if (hasVolumes) await Promise.all((await list("PersistentVolumeClaim")).map(provision));
        const own = all.filter((pod) => names.includes(nameOf(pod)));
        if (it.standIn) await scheduleGang(it.standIn, own);
        const now = own.map(({ metadata }) => metadata.resourceVersion).join();
        if (own.every(nodeOf) || (isLast && now === last)) return own;
        if (now !== last) [last, since] = [now, Date.now()];
      }
    },
  };
}

/**
 * `agree`: the first plan woke only machines that got a pod, and left no pod that could be placed. `late`: further plans were needed for
 * that. `extra`: fewer machines would do. `wrong`: a machine got no pod. `told`: a pod stayed pending that a sleeper could run, and a
 * person is told. `none`: the same, and nobody is told.
 */
export type PlannerVerdict = "agree" | "late" | "extra" | "wrong" | "told" | "none";

/** Lets the planner wake what it likes for a case, and then wakes the other sleepers to see what else the scheduler could place. */
export async function play(it: Case, call: Call, scheduling: Scheduling): Promise<{ verdict: PlannerVerdict; story: string }> {
  const { clear, create, remove, settle, start: startNodes } = createObjects(call);
  const { asleep, awake = [], objects = [] } = it;
  const load = () => scheduling.seen() ?? expect.unreachable();
  const on = (nodes: readonly Manifest[]) => objects.filter((one) => nodes.map(nameOf).includes(nodeOf(one)));
  const start = async (nodes: readonly Manifest[], theirs: readonly Manifest[]) => {
    await startNodes(nodes, theirs);
    await soon(() => nodes.every((node) => load().nodes.get(nameOf(node))?.cordoned === false)).toBe(true);
  };
  await clear();
  await soon(() => load().nodes.size + load().pending.length).toBe(0);
  await start([...awake, ...asleep], objects);
  const fleet = createBareFleet(
    asleep.flatMap((node) => load().nodes.get(nameOf(node))?.template ?? []),
    scheduling,
  );
  for (const one of [...on(asleep), ...asleep]) await remove(one);
  await soon(() => load().nodes.size).toBe(awake.length);
  await pause(200);
  for (const pod of it.pods) await create(pod);
  let placed = await settle(it, 500);
  const wake = async (nodes: readonly Manifest[]) => {
    await start(nodes, on(nodes));
    // A pod that has found no Node at all backs off for up to two seconds.
    const now = await settle(it, 2300);
    await soon(() => load().pending.some(({ name }) => now.some((pod) => nodeOf(pod) && name === `default/${nameOf(pod)}`))).toBe(false);
    return now;
  };

  const rounds: string[][] = [];
  for (const seconds of [3, 46, 46, 46, 46, 46, 46, 46]) {
    const names = await fleet.after(seconds, load());
    rounds.push(names);
    if (names.length > 0) placed = await wake(asleep.filter((node) => names.includes(nameOf(node))));
    names.forEach(fleet.serves);
  }
  const waiting = new Map(placed.filter((pod) => !nodeOf(pod)).map((pod) => [nameOf(pod), fleet.why(nameOf(pod), load())]));
  const others = asleep.filter((node) => !fleet.woken.includes(nameOf(node)));
  const atBest = waiting.size > 0 && others.length > 0 ? await wake(others) : placed;
  const missed = atBest.filter((pod) => nodeOf(pod) && waiting.has(nameOf(pod))).map(nameOf);

  const verdicts: [PlannerVerdict, unknown][] = [
    ["none", missed.some((name) => waiting.get(name)?.reason !== "stopped")],
    ["told", missed.length > 0],
    ["wrong", fleet.woken.some((name) => !placed.map(nodeOf).includes(name))],
    ["extra", it.right && fleet.woken.length > it.right.wakes.length],
    ["late", rounds.slice(1).flat().length > 0],
  ];
  const story = [
    `woke ${rounds.flatMap((names) => names.join("+") || []).join(", then ") || "nothing"}`,
    atBest.map((pod) => `${nameOf(pod)} on ${nodeOf(pod) || "none"}`).join(", "),
    ...missed.map((name) => `${name}: ${waiting.get(name)?.answer}`),
  ];
  return { verdict: verdicts.find(([, holds]) => holds)?.[0] ?? "agree", story: story.join("; ") };
}
