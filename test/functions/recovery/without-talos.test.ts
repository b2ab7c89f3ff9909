import { expect, test } from "vitest";
import { clusterless } from "#adapters/cluster/clusterless.ts";
import { parseConfig } from "#config/load.ts";
import { openTalos } from "#config/wire/os.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { etcdOf, pictureOf } from "#functions/shared/probes/etcd-picture.ts";
import { judgeQuorum } from "#functions/shared/rules/etcd.ts";
import coldStart from "#functions/ups/cold-start.ts";
import { lastOf, lost, type Rig, rack, shows, startRig } from "../rig.ts";

const config = parseConfig("site: test", { file: "lightsout.yaml", folder: "/", env: {} });

async function start(names = ["cp-1", "cp-2", "cp-3"]) {
  const machines = [...names.map((name) => ({ name, role: "control-plane" as const, alive: `ping://${name}` })), ...rack.slice(0, 3)];
  const rig = await startRig({ machines, etcd: true, functions: [nodeLost, powerCycle, powerOff, powerOn, coldStart] });
  Object.assign(rig.ports.talos, await openTalos(config, { inventory: rig.ports.inventory, addressOf: () => undefined }));
  return { rig, sent: (name: string) => rig.world.machine(name).writes.map(({ verb }) => verb) };
}

test("a lost control plane is recovered after one question, which says what is missing", async () => {
  const { rig, sent } = await start();
  const run = await lost(rig, "cp-1");
  await shows(rig, run, "neither talos.talosconfig nor etcd. cp-2 is Ready, cp-3 is Ready");
  expect(sent("cp-1")).toEqual([]);
  await rig.answer(run, true);
  expect([await rig.ended(run), sent("cp-1")]).toEqual(["ok", ["force-off", "power-on"]]);
});

test("of two control planes with a yes, one goes down, and the other asks again afterwards", async () => {
  const { rig, sent } = await start();
  const [first, second] = [await rig.say("power-cycle", { machine: "cp-1" }), await rig.say("power-cycle", { machine: "cp-2" })];
  await shows(rig, second, "Approve only if");
  await rig.answer(first, true);
  await shows(rig, first, "Drain");
  await rig.answer(second, true);
  expect(await rig.ended(first)).toBe("ok");
  await shows(rig, second, "Approve only if");
  expect(sent("cp-2")).toEqual([]);
});

test("a yes does not count after another control plane has gone, but --hard --confirm does", async () => {
  const { rig, sent } = await start();
  const run = await rig.say("power-cycle", { machine: "cp-1" });
  await shows(rig, run, "Approve only if");
  rig.world.machine("cp-2").hang();
  await rig.clock.sleep(60_000);
  await rig.answer(run, true);
  expect([await rig.ended(run), sent("cp-1")]).toEqual(["refused", []]);
  expect(await lastOf(rig, run)).toMatch(/cp-2 is not Ready.*--hard --confirm cp-1/);
  expect(await rig.ended(await rig.say("power-cycle", { machine: "cp-2", hard: true, confirm: "cp-2" }))).toBe("ok");
});

test("a control plane that was just switched off does not count, although its Node is still Ready", async () => {
  const { rig } = await start();
  await rig.ended(await rig.say("power-off-requested", { machine: "cp-1", hard: true, confirm: "cp-1" }));
  const run = await rig.say("power-cycle", { machine: "cp-2" });
  expect([await rig.ended(run), (await rig.ports.cluster.node("cp-1"))?.ready]).toEqual(["refused", "true"]);
});

test("the only control plane goes down only with its name confirmed", async () => {
  const { rig } = await start(["cp-1"]);
  expect(await rig.ended(await rig.say("power-cycle", { machine: "cp-1" }))).toBe("refused");
  expect(await rig.ended(await rig.say("power-cycle", { machine: "cp-1", confirm: "cp-1" }))).toBe("ok");
});

test("a cold start brings the workers back when the API answers", async () => {
  const { rig } = await start();
  for (const box of rig.world.machines()) box.press("off");
  await rig.clock.sleep(60_000);
  const run = await rig.say("cold-start-requested", {});
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(rig.world.machine("gpu-01").up()).toBe(true);
});

test.each([
  ["an hour", (rig: Rig) => rig.clock.sleep(3_600_000)],
  [
    "another control plane was away without a restart",
    ({ clock, ports: { cluster } }: Rig) => {
      const [{ node }, readySince] = [cluster, new Date(clock.now()).toISOString()];
      cluster.node = (name) => node(name).then((found) => (found && name === "cp-2" ? { ...found, readySince } : found));
    },
  ],
])("a yes does not count after %s, but the next one does", async (_, meanwhile) => {
  const { rig, sent } = await start();
  const run = await rig.say("power-cycle", { machine: "cp-1" });
  await shows(rig, run, "Approve only if");
  await rig.say("freeze-requested", { reason: "wait" });
  await rig.answer(run, true);
  await meanwhile(rig);
  await rig.say("freeze-released", {});
  await rig.clock.sleep(300_000);
  expect(sent("cp-1")).toEqual([]);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
});

/** Agrees to the cycles of cp-1 and cp-2, and waits until cp-1 is off. */
async function cycleBoth(rig: Rig) {
  const order = (machine: string) => rig.say("power-cycle", { machine, hard: true });
  const [first, second] = [await order("cp-1"), await order("cp-2")];
  await shows(rig, second, "Approve only if");
  await rig.answer(first, true);
  await rig.until("cp-1 is off", () => rig.world.machine("cp-1").power() === "off");
  await rig.answer(second, true);
  return { first, second };
}

test("a yes does not count after a cancelled cycle has left another control plane off", async () => {
  const { rig, sent } = await start();
  const { first, second } = await cycleBoth(rig);
  await rig.say("run-cancel-requested", { run: first });
  await rig.clock.sleep(300_000);
  expect(sent("cp-2")).toEqual([]);
  expect(await lastOf(rig, second)).toMatch(/refused.*cp-1 is off/);
});

test("without a cluster, a yes does not count after another control plane has failed to boot", async () => {
  const { rig, sent } = await start();
  Object.assign(rig.ports.cluster, clusterless);
  rig.world.machine("cp-1").host.neverBoots = true;
  const { first, second } = await cycleBoth(rig);
  expect(await rig.ended(first)).toBe("failed");
  await rig.clock.sleep(300_000);
  expect([sent("cp-2"), (await rig.summary(second))?.status]).toEqual([[], "asking"]);
});

test("a control plane that runs an etcd of its own does not vouch for the cluster", async () => {
  const { ports } = await startRig({ machines: ["cp-1", "cp-2", "cp-3"].map((name) => ({ name, role: "control-plane" })), etcd: true });
  const { alarms, members = [], statuses } = await pictureOf(["cp-2", "cp-3"], etcdOf(ports));
  const alone = members.filter(({ name }) => name === "cp-2");
  expect(judgeQuorum({ alarms, members, statuses }, "cp-1").safe).toBe(true);
  expect(judgeQuorum({ alarms, members: alone, statuses }, "cp-1")).toMatchObject({
    safe: false,
    why: expect.stringContaining("disagree"),
  });
});
