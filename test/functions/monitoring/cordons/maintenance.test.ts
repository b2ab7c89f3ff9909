import { expect, test } from "vitest";
import { nodeView } from "#adapters/cluster/kubernetes/view.ts";
import { type NodeView, workAnnotations } from "#adapters/cluster/port.ts";
import { type ActIntent, sleepRequested } from "#events";
import { maintenanceGuard } from "#functions/guards/maintenance.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { maintenanceMarks } from "#functions/shared/rules/maintenance.ts";
import { machine, minutes, nothing, startSite } from "../../repair/site.ts";
import { lost, shows, startRig } from "../../rig.ts";
import { alike, startSite as startScaling } from "../../scaling/site.ts";
import { startCloset } from "../../ups/closet.ts";

const tuppr = { "tuppr.home-operations.com/upgrading": "true" };
const driver = (state: string) => ({ labels: { "nvidia.com/gpu-driver-upgrade-state": state } });
const condition = (status: string) => ({ status: { conditions: [{ type: "MaintenanceInProgress", status }] } });
const cordoned = { spec: { unschedulable: true } };
const byTalos = { unschedulable: true, cordonedBy: undefined, workMarks: [workAnnotations.talos] };

test.each([
  ["cordon", {}, cordoned],
  ["", { annotations: { "lightsout.dev/cordoned-by": "home/r1" } }, cordoned],
  ["cordon", { annotations: { "lightsout.dev/cordoned-by": "other/r1" } }, cordoned],
  ["talos-cordon", { annotations: { "talos.dev/cordoned": "true" } }, cordoned],
  ["tuppr", { labels: tuppr }, {}],
  ["kured", { annotations: { "weave.works/kured-reboot-in-progress": "2026-01-01T00:00:00Z" } }, {}],
  ["", { annotations: { "weave.works/kured-most-recent-reboot-needed": "2026-01-01T00:00:00Z" } }, {}],
  ["gpu-operator", driver("pod-restart-required"), {}],
  ["", driver("upgrade-done"), {}],
  ["", driver("upgrade-required"), {}],
  ["condition", {}, condition("True")],
  ["", {}, condition("False")],
])("the marks are [%s] on a Node with %j %j", (kinds, metadata, rest) => {
  const node = nodeView({ metadata: { name: "n", ...metadata }, ...rest }, undefined, () => "n") as NodeView;
  const marks = maintenanceMarks(node, "home");
  expect(marks.map(({ kind }) => kind).join()).toBe(kinds);
});

async function startLost(marks: object) {
  const rig = await startRig({ machines: [machine, "w-02", "w-03"], patience: "60s" });
  const box = rig.world.machine(machine);
  Object.assign(box.node, marks);
  return { rig, box, run: await lost(rig, machine) };
}

test("a drained machine is not cut during a BIOS update that its BMC does not report", async () => {
  const { box, done, machineEntries, pass } = await startSite();
  box.node.unschedulable = true;
  box.host.bootMs = 10 * minutes;
  box.goDown("firmware");
  await pass(9);
  expect(await machineEntries()).toEqual([]);
  await pass(10);
  expect([done(), box.isReady(), box.node.unschedulable, await machineEntries()]).toEqual([nothing, true, true, []]);
});

test.each([
  ["someone else has cordoned", { unschedulable: true }],
  ["Talos has cordoned", byTalos],
  ["tuppr", { labels: tuppr }],
  ["MaintenanceInProgress", { conditions: [{ type: "MaintenanceInProgress" }] }],
])("if the machine stays away, the question says: %s", async (why, marks) => {
  const { box, rig, run } = await startLost(marks);
  await rig.clock.sleep(20 * minutes);
  expect(await rig.summary(run)).toMatchObject({ status: "asking", reason: expect.stringContaining(why) });
  expect(box.writes).toEqual([]);
  await rig.answer(run, true);
  expect([await rig.ended(run), box.did.off]).toEqual(["ok", 1]);
  expect(box.node).toMatchObject(marks);
});

test("the question ends with the mark, and the recovery goes on", async () => {
  const { box, rig, run } = await startLost({ labels: tuppr });
  await rig.clock.sleep(20 * minutes);
  box.node.labels = {};
  await rig.until("the cut", () => box.did.off === 1, minutes);
  expect(await rig.ended(run)).toBe("ok");
});

test("a mark that is set after the guards have agreed closes the gate", async () => {
  const { box, rig, run } = await startLost({});
  box.bmc.refuses = () => void Object.assign(box.node, { labels: tuppr });
  await shows(rig, run, "maintenance: ");
  expect(box.writes).toEqual([]);
});

test.each([
  ["power-cycle", { hard: true }],
  ["recovery-requested", {}],
])("a person's %s does not wait", async (type, data) => {
  const { box, pass, rig } = await startSite();
  box.node.unschedulable = true;
  box.hang();
  await pass(5);
  await rig.say(type, { machine, ...data });
  await pass(5);
  expect([box.did.off, box.isReady()]).toEqual([1, true]);
});

test("a marked machine that is found off is not powered on without a question", async () => {
  const { box, rests } = await startSite();
  box.node.unschedulable = true;
  box.press("off");
  expect(await rests()).toMatchObject({ status: "asking", step: "bring it back" });
  expect(box.writes).toEqual([]);
});

test("a sick machine is repaired only after approval", async () => {
  const { box, done, rests, rig } = await startSite({ repair: "power-cycle" });
  Object.assign(box.node, driver("pod-restart-required"));
  box.sickness.begin("hung-runtime");
  const { reason, run } = await rests();
  expect([reason, done()]).toEqual([expect.stringContaining("the GPU operator"), nothing]);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
});

test("a cordon that Talos sets during our own repair does not delay its power cycle", async () => {
  const { box, rests, rig } = await startSite({ repair: "power-cycle" });
  box.sickness.begin("hangs-at-shutdown");
  box.node.taints["node.kubernetes.io/memory-pressure"] = ":NoSchedule";
  await rig.until("the reboot", () => box.did.reboot === 1);
  Object.assign(box.node, byTalos);
  await rests();
  expect(box.did.off).toBe(1);
});

test("a UPS shutdown ignores marks, but waits for a flash", async () => {
  const { on, report, world } = await startCloset();
  Object.assign(world.machine("web").node, { unschedulable: true, labels: tuppr });
  world.machine("gpu").bmc.activity = { firmwareUpdate: true, raw: "Writing" };
  await report("OB LB", 4);
  expect(on()).toBe("gpu");
  world.machine("gpu").bmc.activity = { firmwareUpdate: false, raw: "Complete" };
  await report("OB LB", 2);
  expect(on()).toBe("");
});

test("an idle machine with a mark sleeps only on request", async () => {
  const site = await startScaling({ machines: alike(2) });
  Object.assign(site.world.machine("gpu-1").node.labels, tuppr);
  await site.clock.sleep(20 * minutes);
  expect(site.on()).toEqual(["gpu-1"]);
  await site.runtime.bus.publish(sleepRequested, { machine: "gpu-1", drain: false }, { id: "down", source: "autoscaler" });
  await site.clock.sleep(3 * minutes);
  expect(site.on()).toEqual([]);
});

test.each([
  ["allow", 1],
  ["ask", 60],
])("the verdict is %s on the Talos cordon of a Node that went away %i minutes after our shutdown", async (says, after) => {
  const rig = await startRig({ machines: [machine, "w-02"] });
  await rig.ended(await rig.say("power-off-requested", { machine }));
  await rig.clock.sleep(after * minutes);
  Object.assign(rig.world.machine(machine).node, byTalos);
  const node = { ...(await rig.ports.cluster.node(machine)), readySince: new Date(rig.clock.now()).toISOString() } as NodeView;
  const intent = { run: "next", function: nodeLost, event: {}, machine, verb: "force-off", observed: { is: "not-done" } } as ActIntent;
  expect(await maintenanceGuard(rig.ports, rig.worker, async () => node).check(intent)).toMatchObject({ says });
});
