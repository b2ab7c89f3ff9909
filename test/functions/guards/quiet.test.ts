import { expect, test } from "vitest";
import powerCycle from "#functions/power/power-cycle.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { createChildRuns } from "#functions/shared/fleet/child-runs.ts";
import componentUpgrade from "#functions/upgrade/component-upgrade.ts";
import kubernetesUpgrade from "#functions/upgrade/kubernetes-upgrade.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { rack, shows, startRig, untouched } from "../rig.ts";

const end = Date.parse("2026-01-01T03:00Z");
const quietUntil = (now: number) => (now < end ? end : undefined);
const policy = { hasQuiet: true, quietUntil };
const order = { machine: "gpu-02", version: "v1.14.0" };
const planned = "at 2026-01-01T03:00:00.000Z";

async function waiting(watch = false) {
  const rig = await startRig({ machines: rack, policy, watch, functions: [upgrade, nodeLost, powerCycle] });
  const run = await rig.say("upgrade-requested", order);
  await shows(rig, run, `it starts ${planned}`);
  return { rig, run };
}

test("an upgrade begins when the quiet hours end", async () => {
  const { rig, run } = await waiting();
  await rig.clock.sleep(end - rig.clock.now() - 1000);
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
  expect(await rig.ended(run)).toBe("ok");
});

test("the wait needs nobody, and does not delay the recovery of its machine", async () => {
  const { rig } = await waiting(true);
  await rig.clock.sleep(1_800_000);
  expect(await rig.runtime.attention.all()).toEqual([]);
  rig.world.machine("gpu-02").hang();
  await rig.until("it is recovered", () => rig.world.machine("gpu-02").did.on === 1);
});

test.each([
  ["upgrade-requested", { ...order, now: true }],
  ["power-cycle", { machine: "gpu-02" }],
])("%s %j takes the machine from a run that waits", async (type, data) => {
  const { rig } = await waiting();
  expect(await rig.ended(await rig.say(type, data))).toBe("ok");
  expect(rig.clock.now()).toBeLessThan(end);
});

test("a rollout finishes its machine, and waits before the next for longer than its timeout", async () => {
  const rig = await startRig({ machines: rack.slice(0, 2), policy, functions: [{ ...rollout, timeout: "1h" }, upgrade] });
  rig.world.policy.quietUntil = (now) => (rig.world.machine("gpu-01").did.cordon > 0 ? quietUntil(now) : undefined);
  const run = await rig.say("rollout-requested", { version: order.version });
  await rig.answer(run, true);
  await shows(rig, run, `the quiet hours end ${planned}`);
  expect((await rig.summary(run))?.step).toContain("gpu-02 begins");
  expect(rig.world.machines().map(({ did }) => did.upgrade)).toEqual([1, 0]);
  expect(await rig.ended(run)).toBe("ok");
});

test.each([false, true])("a Kubernetes upgrade waits unless it is ordered for now: %s", async (now) => {
  const rig = await startRig({
    machines: [{ name: "cp-01", role: "control-plane" }],
    policy,
    functions: [kubernetesUpgrade, componentUpgrade],
  });
  const run = await rig.say("kubernetes-upgrade-requested", { version: "v1.36.9", now });
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(rig.clock.now() < end).toBe(now);
});

test.each([
  ["rollout-requested", order.version],
  ["kubernetes-upgrade-requested", "v1.36.9"],
])("after %s, a machine that a freeze delays until the quiet hours waits for their end", async (type, version) => {
  const rig = await startRig({
    machines: type === "rollout-requested" ? rack.slice(0, 2) : [{ name: "cp-01", role: "control-plane" }],
    policy: { hasQuiet: true },
    functions: [{ ...rollout, timeout: "1h" }, upgrade, kubernetesUpgrade, componentUpgrade],
  });
  rig.stopFile = "STOP";
  const run = await rig.say(type, { version });
  await rig.answer(run, true);
  await rig.until("a machine waits", async () => (await rig.worker.runs.open()).some(({ guard }) => guard === "freeze"));
  rig.world.policy.quietUntil = quietUntil;
  rig.stopFile = undefined;
  await rig.clock.sleep(end - rig.clock.now() - 1000);
  for (const { did } of rig.world.machines()) expect(did).toEqual(untouched);
  expect(await rig.ended(run)).toBe("ok");
});

test("a rollout keeps its turn although quiet hours stretch it over months", async () => {
  const { rig, run } = await waiting();
  const sources = { site: "test", runs: rig.worker.runs, store: rig.runtime.store, functionOf: () => ({ id: "upgrade" }) };
  const onDay = (day: number) => createChildRuns({ ...sources, now: () => day * 86_400_000 });
  expect([await onDay(0).isTurnOf(run, "rollout"), await onDay(100).isTurnOf("second", "rollout")]).toEqual([true, false]);
});
