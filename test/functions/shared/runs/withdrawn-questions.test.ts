import { expect, test } from "vitest";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { machine, tellEverywhere } from "../../everywhere.ts";
import { shows, startRig } from "../../rig.ts";

const minutes = 60_000;
const machines = ["gpu-01", "gpu-02", "gpu-03"];
const replica = () => ({ name: "instance-manager-1", owner: "InstanceManager/1", ofMachine: true, blockedBy: "instance-manager-1" });
const questions = async (rig, run: string) => (await rig.journal(run)).flatMap((entry) => (entry.is === "asked" ? entry.ask : []));

/** A power-off that asks about its pods. */
async function askingAbout(pods, question = "Override the budget?") {
  const rig = await startRig({ machines, functions: [powerOff] });
  const box = rig.world.machine("gpu-01");
  box.pods = [...pods];
  const run = await rig.say("power-off-requested", { machine: "gpu-01" });
  await shows(rig, run, question);
  return { box, rig, run };
}

test("a rollout continues when the budget allows the eviction after 18 minutes", async () => {
  const rig = await startRig({ machines, functions: [rollout, upgrade] });
  const box = rig.world.machine("gpu-01");
  box.pods = [replica()];
  const run = await rig.say("rollout-requested", { version: "v1.14.0" });
  await rig.answer(run, true);
  await rig.until("the drain begins", () => box.node.unschedulable);
  await rig.clock.sleep(18 * minutes);
  expect(await rig.runsOf("gpu-01")).toMatchObject([{ status: "asking" }]);
  box.pods = [{ ...replica(), blockedBy: undefined }];
  expect(await rig.ended(run)).toBe("ok");
  expect(rig.world.machines().map(({ system }) => system.running?.version)).toEqual(["v1.14.0", "v1.14.0", "v1.14.0"]);
});

test("a drain asks nobody if the budget allows the eviction in its first ten minutes", async () => {
  const { box, rig, run } = await askingAbout([replica()], "Drain: default/instance-manager-1");
  await rig.clock.sleep(3 * minutes);
  box.pods = [{ ...replica(), blockedBy: undefined }];
  expect([await rig.ended(run), await questions(rig, run), box.did.drain]).toEqual(["ok", [], 1]);
});

test("a drain evicts each pod when its budget allows it, and never overrides a budget that does not", async () => {
  const web = { name: "web-1", blockedBy: "web" };
  const { box, rig, run } = await askingAbout([replica(), web]);
  web.blockedBy = undefined;
  await rig.clock.sleep(minutes);
  expect(box.pods).toEqual([replica()]);
  expect([await rig.ended(run), box.pods, box.writes, box.node.unschedulable]).toEqual(["denied", [replica()], [], false]);
  expect((await questions(rig, run)).map((ask) => ask.includes("web-1"))).toEqual([true, false]);
});

test.each([
  ["freeze-requested", "freeze-released", {}],
  ["hold-requested", "hold-released", { scope: "machine", name: "gpu-01" }],
])("after %s nothing is evicted, although the budget allows it", async (stop, release, data) => {
  const { box, rig, run } = await askingAbout([replica()]);
  await rig.say(stop, { ...data, reason: "cables" });
  await rig.clock.sleep(1000);
  box.pods = [{ ...replica(), blockedBy: undefined }];
  await rig.clock.sleep(5 * minutes);
  expect([(await rig.summary(run))?.status, box.pods.length]).toEqual(["waiting", 1]);
  await rig.say(release, data);
  expect([await rig.ended(run), box.pods]).toEqual(["ok", []]);
});

test("a run that is cancelled while it asks evicts nothing more", async () => {
  const { box, rig, run } = await askingAbout([replica()]);
  await rig.say("run-cancel-requested", { run });
  expect(await rig.ended(run)).toBe("cancelled");
  box.pods = [{ ...replica(), blockedBy: undefined }];
  await rig.clock.sleep(5 * minutes);
  expect([box.pods.length, box.writes]).toEqual([1, []]);
});

test("the question about a pet ends when the pet is gone, and an overridden budget is not asked about again", async () => {
  const { box, rig, run } = await askingAbout([replica(), { name: "db-0", irreplaceable: "pet" }]);
  await rig.answer(run, true);
  await shows(rig, run, "Stop them and continue?");
  box.pods = [replica()];
  expect([await rig.ended(run), (await questions(rig, run)).length, box.power()]).toEqual(["ok", 2, "off"]);
});

test("a drain stops trying if dry runs allow an eviction that is always refused", async () => {
  const { box, rig, run } = await askingAbout([replica()]);
  rig.world.ports.cluster.previewDrain = async () => [{ pod: "default/instance-manager-1", is: "evictable" }];
  await rig.clock.sleep(30 * minutes);
  expect([(await rig.summary(run))?.status, box.did.drain, box.writes]).toEqual(["asking", 6, []]);
});

test("a power-off continues when its storage detaches after the question", async () => {
  const rig = await startRig({ machines, functions: [powerOff] });
  let held = ["an iSCSI session"];
  Object.assign(rig.world.ports.storage, { hasGates: true, held: async () => held });
  const run = await rig.say("power-off-requested", { machine: "gpu-01" });
  await shows(rig, run, "Shut it down anyway?");
  held = [];
  expect([await rig.ended(run), rig.world.machine("gpu-01").power()]).toEqual(["ok", "off"]);
});

test("a power cycle continues when whoever powered the machine off has powered it on again", async () => {
  const rig = await startRig({ machines, functions: [powerCycle] });
  const box = rig.world.machine("gpu-01");
  const run = await rig.say("power-cycle", { machine: "gpu-01" });
  await rig.until("it drains", () => box.did.drain === 1);
  box.press("off");
  await shows(rig, run, "Power it on?");
  box.press("on", 60_000);
  expect([await rig.ended(run), box.writes, box.node.unschedulable]).toEqual(["ok", [], false]);
});

test("the request to power on a machine without a BMC ends when the machine starts", async () => {
  const rig = await startRig({ machines: [{ name: "pc-01", withoutBmc: true }] });
  rig.world.machine("pc-01").press("off");
  const run = await rig.say("power-on-requested", { machine: "pc-01" });
  await shows(rig, run, "power it on manually");
  await rig.clock.sleep(minutes);
  rig.world.machine("pc-01").press("on", 60_000);
  expect(await rig.ended(run)).toBe("ok");
});

/** The budget allows the eviction as soon as the run asks. */
function allowWhenAsked(world): void {
  const pod = replica();
  const { cluster } = world.ports;
  const { previewDrain } = cluster;
  world.machine(machine).pods.push(pod);
  cluster.previewDrain = (...given) => {
    pod.blockedBy = undefined;
    return previewDrain(...given);
  };
}

tellEverywhere(
  {
    spec: powerOff,
    where: "with a budget that allows later",
    data: { machine },
    prepare: allowWhenAsked,
    ends: "off",
    looks: 0,
    off: 1,
    on: 0,
  },
  [["honest", "crash"]],
);
