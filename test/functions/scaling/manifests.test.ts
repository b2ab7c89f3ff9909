import fc from "fast-check";
import { expect, test } from "vitest";
import { textAt } from "#adapters/cluster/kubernetes/json.ts";
import { completePod } from "#adapters/cluster/kubernetes/scheduling/complete.ts";
import { createLoadIndex, type LoadIndex } from "#adapters/cluster/kubernetes/scheduling/load.ts";
import { type PodFacts, podFacts } from "#adapters/cluster/kubernetes/scheduling/pod.ts";
import { selects } from "#adapters/cluster/kubernetes/scheduling/selectors.ts";
import type { Template } from "#adapters/scheduling/port.ts";
import { deviceClass, gpu, resourceClaim, resourceSlice } from "#test/lab/kube-devices.ts";
import {
  type Case,
  cases,
  claims,
  type Manifest,
  mounts,
  near,
  node,
  pods,
  randomCase,
  storageClass,
  volumeClaim,
} from "#test/peers/planner-cases.ts";
import { createBareFleet } from "./bare-fleet.ts";

const tableOf: Readonly<Record<string, keyof LoadIndex["tables"]>> = {
  Node: "nodes",
  Pod: "pods",
  PersistentVolume: "volumes",
  PersistentVolumeClaim: "volumeClaims",
  StorageClass: "storageClasses",
  CSIStorageCapacity: "capacities",
  CSIDriver: "drivers",
  DeviceClass: "classes",
  ResourceClaim: "claims",
  ResourceSlice: "slices",
};
const refused = (pod: Manifest, reason = "Unschedulable"): Manifest => ({
  status: { phase: "Pending", conditions: [{ type: "PodScheduled", status: "False", reason }] },
  ...pod,
});

/** A cluster without a scheduler, in which the pods of a case wait. */
function start({ asleep, awake = [], objects = [], pods: waiting }: Case, stored = (template: Template) => template) {
  const { load, related, tables } = createLoadIndex();
  for (const table of Object.values(tables)) table.replace([]);
  const change = (isThere: boolean, all: readonly Manifest[]) => {
    for (const one of all) {
      const table = tables[tableOf[one.kind] ?? "pods"];
      const [name, kept] = table.convert(one);
      table.set([name, isThere ? kept : undefined]);
    }
    return load();
  };
  const partsOf = (name: string) =>
    [...asleep, ...objects].filter((one) => (one.kind === "Node" ? one.metadata.name : textAt(one, "spec", "nodeName")) === name);
  const { nodes } = change(true, [...awake, ...asleep, ...objects]);
  const fleet = createBareFleet(asleep.flatMap(({ metadata }) => nodes.get(metadata.name)?.template ?? []).map(stored), { selects });
  for (const { metadata } of asleep) change(false, partsOf(metadata.name));
  change(
    true,
    waiting.map((pod) => refused(pod)),
  );
  const serve = (name: string) => {
    change(true, partsOf(name));
    fleet.serves(name);
  };
  return {
    change,
    related,
    serve,
    tables,
    templateChanges: fleet.templateChanges,
    after: (seconds: number) => fleet.after(seconds, load()),
    why: (name: string) => fleet.why(name, load()),
    /** The machines that wake, one plan after another, while no pod is ever bound. */
    async inVain() {
      for (let round = 0; round < 12; round += 1) (await fleet.after(46, load())).forEach(serve);
      return fleet.woken;
    },
  };
}

// test/peers/kubernetes.test.ts holds the same cases against the real scheduler.
test.each(Object.entries(cases))("%s", async (_, it) => {
  const { after } = start(it);
  expect((await after(3)).sort()).toEqual(it.right?.wakes.toSorted());
  expect(await after(1)).toEqual([]);
});

test("while the machines of a plan wake, the next plan wakes no more", async () => {
  const holds = fc.asyncProperty(fc.nat(), async (seed) => {
    const { after } = start(randomCase(seed));
    await after(3);
    expect(await after(1)).toEqual([]);
  });
  await fc.assert(holds, { numRuns: 150 });
});

const sized = (...cores: number[]) => cores.map((cpu, at) => node(`m${at}`, cpu));

test("each kind of machine is tried once, and a person is told when none is left", async () => {
  const site = start({ asleep: sized(4, 4, 8, 8, 1), pods: pods("a", 1, { cpu: 2 }) });
  expect(await site.inVain()).toEqual(["m0", "m2"]);
  expect(site.why("a-0")?.answer).toMatch(
    /m0 was woken .*; m2 was woken .*; no other kind of sleeping machine fits\. Next: lightsout scale retry/,
  );
});

test("a machine that changes while it has room for the pods is no reason to begin anew, but any other is", async () => {
  const site = start({ asleep: sized(4, 4, 8), pods: pods("a", 1) });
  expect(await site.inVain()).toEqual(["m0", "m2"]);
  site.templateChanges("m0");
  expect([await site.after(46), site.why("a-0")?.reason]).toEqual([[], "stopped"]);
  site.change(false, sized(4));
  expect([await site.after(46), site.why("a-0")?.reason]).toEqual([[], "stopped"]);
  site.templateChanges("m1");
  await site.after(1);
  expect(site.why("a-0")?.reason).not.toBe("stopped");
});

test("no more than three kinds are tried", async () => {
  const site = start({ asleep: sized(4, 8, 16, 32), pods: pods("a", 1) });
  expect(await site.inVain()).toEqual(["m0", "m1", "m2"]);
  expect(site.why("a-0")?.reason).toBe("stopped");
});

test("a request for a reboot makes no other kind", async () => {
  const asleep = [node("a", 4), node("b", 4, { "nke.nvidia.com/reboot": "requested-by-nvsentinel" }), node("c", 8)];
  expect(await start({ asleep, pods: pods("a", 1) }).inVain()).toEqual(["a", "c"]);
});

test("a label makes another kind, unless it only names the machine", async () => {
  const asleep = [node("a", 4, { disk: "a" }), node("b", 4, { disk: "b" }), node("c", 4, { disk: "ssd" })];
  expect(await start({ asleep, pods: pods("a", 1) }).inVain()).toEqual(["a", "c"]);
});

test("why pod names the wake that did not help, and what is not evaluated", async () => {
  const constrained = resourceClaim("c", "true");
  Object.assign(constrained.spec.devices, { constraints: [{ matchAttribute: "resource.kubernetes.io/pcieRoot" }] });
  const slices = ["m0", "m1", "m2"].map((name) => resourceSlice(name, [gpu("a")]));
  const site = start({ asleep: sized(4, 4, 8), objects: [deviceClass(), constrained, ...slices], pods: pods("a", 1, claims("c")) });
  (await site.after(3)).forEach(site.serve);
  expect(await site.after(46)).toEqual(["m2"]);
  expect(site.why("a-0")).toMatchObject({
    answer: expect.stringMatching(/m0 was woken for it and has room.* does not evaluate the constraints of its ResourceClaim/),
    others: [
      { why: "was already woken without success" },
      { machines: ["m1"], why: "is like m0, which was already woken without success" },
    ],
  });
});

test.each([
  [{ schedulerName: "volcano" }, {}, "gang sizes of the scheduler volcano"],
  [{}, { "scheduling.x-k8s.io/pod-group": "train" }, "does not evaluate the size of its gang"],
  [{ schedulingGroup: { podGroupName: "train" } }, {}, "does not evaluate the size of its gang"],
  [{ workloadRef: { name: "train", podGroup: "workers" } }, {}, "does not evaluate the size of its gang"],
])("why pod says that the size of a gang is not read: %j %j", async (spec, labels, said) => {
  const members = pods("a", 1).map((pod) => ({ ...pod, metadata: { ...pod.metadata, labels }, spec: { ...pod.spec, ...spec } }));
  const site = start({ asleep: sized(4), pods: members });
  await site.after(3);
  expect(site.why("a-0")?.answer).toContain(said);
});

const withoutDaemons = ({ daemons: _, ...template }: Template) => template;
const agents = (port: object, ...on: string[]) =>
  pods("agent", on.length, { owner: "DaemonSet", port }).map((pod, at) => ({ ...pod, spec: { ...pod.spec, nodeName: on[at] } }));

test("a template of an earlier release may bring the DaemonSet that a pod needs", async () => {
  const it = { awake: [node("w", 1)], asleep: sized(4), objects: agents({}, "w", "m0"), pods: pods("a", 1, near("agent")) };
  expect(await start(it, withoutDaemons).after(3)).toEqual(["m0"]);
});

test("a host port that templates of an earlier release do not show does not wake the whole pool", async () => {
  const port = { hostPort: 80 };
  const site = start({ asleep: sized(4, 4, 4), objects: agents(port, "m0", "m1", "m2"), pods: pods("a", 1, { port }) }, withoutDaemons);
  expect(await site.inVain()).toEqual(["m0"]);
  expect(site.why("a-0")?.answer).toContain("its host port 80/TCP is taken");
});

test("why pod names the pods that are in the way", async () => {
  const site = start(cases["a pod avoids the zone of another"] as Case);
  await site.after(3);
  expect(site.why("a-0")?.others).toEqual([
    { machines: ["s", "m"], why: expect.stringContaining("has anti-affinity to pods with app=db") },
  ]);
});

test("machines whose storage turns out too small are tried one by one, also when their capacity is withdrawn again", async () => {
  const driver = { kind: "CSIDriver", metadata: { name: "csi.test" }, spec: { storageCapacity: true } };
  const site = start({
    asleep: sized(4, 4, 4, 4),
    objects: [driver, storageClass("csi.test"), volumeClaim("c")],
    pods: pods("a", 1, mounts("c")),
  });
  for (const name of ["m0", "m1", "m2"]) {
    expect(await site.after(46)).toEqual([name]);
    site.serve(name);
    const nodeTopology = { matchLabels: { "kubernetes.io/hostname": name } };
    site.change(true, [
      { kind: "CSIStorageCapacity", metadata: { name: "last" }, storageClassName: "fast", capacity: "1Gi", nodeTopology },
    ]);
  }
  expect([await site.after(46), site.why("a-0")?.reason]).toEqual([[], "stopped"]);
});

test("a gang keeps the room of its members that would fit, and no wake is judged before its last machine serves", async () => {
  const gang = pods("a", 3, { cpu: 4, schedulerName: "volcano" }).map((pod, at) =>
    refused(pod, at === 0 ? "Schedulable" : "Unschedulable"),
  );
  const site = start({ awake: [node("w", 4)], asleep: sized(4, 4, 4, 6), pods: gang });
  expect(await site.after(3)).toEqual(["m0", "m1"]);
  site.serve("m0");
  for (const _ of [1, 2, 3]) expect(await site.after(46)).toEqual([]);
  expect(site.why("a-2")?.answer).not.toContain("was woken for it");
});

test("a pod that names the Node of a sleeper wakes it, whatever its taints, and waits no more when it is Ready", async () => {
  const asleep = [node("m0", 4), node("m1", 8, {}, {}, [{ key: "gpu", effect: "NoSchedule" }])];
  const site = start({ asleep, pods: pods("a", 1, { nodeName: "m1" }).map((pod) => ({ ...pod, status: { phase: "Pending" } })) });
  expect(await site.after(3)).toEqual(["m1"]);
  site.serve("m1");
  expect(site.why("a-0")).toBeUndefined();
});

test("a pod waits for no machine while another uses its ReadWriteOncePod claim", async () => {
  const claim = { ...volumeClaim("c", { accessModes: ["ReadWriteOncePod"] }), status: { phase: "Bound" } };
  const [old, waiting] = [pods("old", 1, { nodeName: "w", ...mounts("c") }), pods("a", 2, { cpu: 4, ...mounts("c") })];
  const site = start({ awake: [node("w", 1)], asleep: sized(4, 4), objects: [claim, ...old], pods: waiting });
  expect(await site.after(3)).toEqual([]);
  expect(completePod(podFacts(refused(waiting[0] as Manifest)) as PodFacts, site.related)).toContain("default/old-0 uses it");
  site.change(false, old);
  expect(await site.after(3)).toEqual(["m0"]);
});

test("without the right to read claims, a pod with one wakes a machine, and why pod names the file", async () => {
  const site = start({ asleep: sized(4), pods: pods("a", 1, mounts("unseen")) });
  expect(await site.after(3)).toEqual([]);
  site.tables.volumeClaims.forget();
  expect(await site.after(3)).toEqual(["m0"]);
  expect(site.why("a-0")?.answer).toContain("rbac-scale.yaml");
});
