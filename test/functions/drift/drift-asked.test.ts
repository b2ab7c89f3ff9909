import { expect, test } from "vitest";
import driftCheck from "#functions/drift/drift-check.ts";
import driftRepair from "#functions/drift/drift-repair.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import { question, reload } from "../reload.ts";
import { type Rig, startRig } from "../rig.ts";

const start = (machine: Partial<FakeMachineOptions>) =>
  startRig({ machines: [{ name: "gpu-01", ...machine }, "gpu-02", "gpu-03"], functions: [driftCheck, driftRepair] });
let checks = 0;
async function check(rig: Rig): Promise<void> {
  checks += 1;
  await rig.ended(await rig.say("drift-check-requested", {}, { id: `check-${checks}`, origin: "external" }));
  await rig.clock.sleep(60_000);
}

test.each<[string, Partial<FakeMachineOptions>]>([
  ["a pet", { pet: true }],
  ["a control plane", { role: "control-plane" }],
  ["a worker", {}],
])("a NoExecute taint is not set on %s without a question", async (_, machine) => {
  const rig = await start(machine);
  rig.world.configs.declare("gpu-01", { taints: { dedicated: "gpu:NoExecute" } });
  rig.world.machine("gpu-01").pods = [{ name: "db-0", irreplaceable: "pet" }];
  await check(rig);
  const runs = (await rig.runsOf("gpu-01")).filter((one) => one.function === "drift-repair");
  expect.soft(runs.map(({ status }) => status)).toEqual(["asking"]);
  expect(rig.world.machine("gpu-01").node.taints).toEqual({});
});

test("another controller that writes the same label is not overwritten again and again without a question", async () => {
  const rig = await start({});
  const box = rig.world.machine("gpu-01");
  rig.world.configs.declare("gpu-01", { labels: { tier: "gold" } });
  for (let hour = 0; hour < 48; hour += 1) {
    box.node.labels.tier = "silver";
    await check(rig);
    await rig.clock.sleep(3_540_000);
  }
  expect(box.did.settle).toBeLessThan(10);
  const asked = await Promise.all((await rig.runsOf("gpu-01")).map(({ run }) => rig.lines(run)));
  expect(asked.join()).toContain("Other writers: another-controller");
});

test("a controller that writes a new value each time is not overwritten endlessly either, and no repairs queue up", async () => {
  const rig = await start({});
  const box = rig.world.machine("gpu-01");
  rig.world.configs.declare("gpu-01", { labels: { tier: "gold" } });
  for (let hour = 0; hour < 48; hour += 1) {
    box.node.labels.tier = `load-${hour}`;
    await check(rig);
    await rig.clock.sleep(3_540_000);
    expect((await rig.runsOf("gpu-01")).filter(({ status }) => status !== "finished").length).toBeLessThan(2);
  }
  expect(box.did.settle).toBeLessThan(10);
});

const repairOf = async (rig: Rig) => (await rig.runsOf("gpu-01"))[0]?.run ?? "";

test("a person is asked about a NoExecute taint that is declared while the repair waits in a freeze", async () => {
  const rig = await start({});
  rig.world.configs.declare("gpu-01", { taints: { dedicated: "gpu:NoSchedule" } });
  await rig.say("freeze-requested", { reason: "storm" });
  await check(rig);
  rig.world.configs.declare("gpu-01", { taints: { dedicated: "gpu:NoExecute" } });
  await reload(rig, [driftCheck, driftRepair]);
  await rig.say("freeze-released", {});
  await rig.clock.sleep(600_000);
  expect(rig.world.machine("gpu-01").node.taints).toEqual({});
  expect(await question(rig, await repairOf(rig))).toContain("dedicated=gpu:NoExecute");
});

test.each<[string, (rig: Rig) => unknown]>([
  ["other=x:NoExecute", ({ world }) => world.configs.declare("gpu-01", { taints: { other: "x:NoExecute" } })],
  ["db-0", ({ world }) => world.machine("gpu-01").pods.push({ name: "db-0", irreplaceable: "pet" })],
])("a yes to a taint does not count for %s, which the question did not show", async (news, change) => {
  const rig = await start({});
  rig.world.configs.declare("gpu-01", { taints: { dedicated: "gpu:NoExecute" } });
  await check(rig);
  const run = await repairOf(rig);
  change(rig);
  await rig.answer(run, true);
  await rig.clock.sleep(60_000);
  expect(rig.world.machine("gpu-01").node.taints).toEqual({});
  expect(await question(rig, run)).toContain(news);
  await rig.answer(run, true);
  expect([await rig.ended(run), rig.world.machine("gpu-01").did.settle]).toEqual(["ok", 1]);
});
