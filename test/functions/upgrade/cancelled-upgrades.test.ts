import { expect, test } from "vitest";
import rebuild from "#functions/install/rebuild.ts";
import powerOff from "#functions/power/power-off.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { inService } from "../clusters.ts";
import { question } from "../reload.ts";
import { startRig } from "../rig.ts";

const to = "v1.14.0";
const functions = [rollout, upgrade, rebuild, powerOff];

test("a rollout that is cancelled while its upgrade waits in a freeze leaves no upgrade behind", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
  const run = await rig.say("rollout-requested", { version: to });
  await question(rig, run);
  await rig.say("freeze-requested", { reason: "storm" });
  await rig.answer(run, true);
  await rig.until("its upgrade waits", async () => (await rig.runsOf("gpu-01")).some((one) => one.function === "upgrade"));
  await rig.clock.sleep(60_000);
  await rig.say("run-cancel-requested", { run, reason: "not today" });
  expect(await rig.ended(run)).toBe("cancelled");
  await rig.clock.sleep(3 * 3_600_000);
  await rig.say("freeze-released", {});
  await rig.clock.sleep(3_600_000);
  expect(rig.world.machines().map(({ did }) => did.upgrade)).toEqual([0, 0, 0]);
});

test("a rollout that is cancelled while its upgrade asks leaves no question behind", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
  rig.world.machine("gpu-01").pods = [{ name: "db-0", irreplaceable: "pet" }];
  const run = await rig.say("rollout-requested", { version: to });
  await rig.answer(run, true);
  await rig.until("its upgrade asks", async () => (await rig.runsOf("gpu-01")).some(({ status }) => status === "asking"));
  await rig.say("run-cancel-requested", { run, reason: "not today" });
  expect(await rig.ended(run)).toBe("cancelled");
  await rig.clock.sleep(600_000);
  const [child] = await rig.runsOf("gpu-01");
  expect(child?.status).toBe("finished");
  await inService(rig, "gpu-01");
});

test.each([
  ["upgrade-requested", { version: to }],
  ["rebuild-requested", {}],
  ["power-off-requested", {}],
])("%s: a cancellation during the drain removes the run's cordon, but not an operator's", async (type, data) => {
  for (const wasCordoned of [false, true]) {
    const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
    const box = rig.world.machine("gpu-02");
    box.pods = [{ name: "db-0", blockedBy: "db" }];
    box.node.unschedulable = wasCordoned;
    const run = await rig.say(type, { machine: "gpu-02", ...data });
    if (type === "rebuild-requested") await rig.answer(run, true);
    await rig.until("it drains", () => box.did.drain === 1);
    await rig.say("run-cancel-requested", { run });
    expect([await rig.ended(run), box.node.unschedulable]).toEqual(["cancelled", wasCordoned]);
    expect((await rig.runtime.ledger.of("gpu-02")).left).toBeUndefined();
    await rig.stop();
  }
});

test.each([
  ["upgrade-requested", { version: to }],
  ["rebuild-requested", {}],
  ["power-off-requested", {}],
])("%s: no to the drain question leaves the machine as it was found", async (type, data) => {
  for (const pod of [
    { name: "db-0", irreplaceable: "local-volume" },
    { name: "db-0", blockedBy: "db" },
  ] as const) {
    const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
    const box = rig.world.machine("gpu-02");
    box.pods = [pod];
    const run = await rig.say(type, { machine: "gpu-02", ...data });
    if (type === "rebuild-requested") await rig.answer(run, true);
    await rig.until("it asks about the pod", async () => {
      const last = (await rig.journal(run)).findLast((entry) => entry.is === "asked");
      return last?.is === "asked" && last.ask.includes("db-0");
    });
    await rig.answer(run, false);
    expect(await rig.ended(run)).toBe("denied");
    await rig.clock.sleep(600_000);
    expect(box.isReady()).toBe(true);
    expect(box.node.unschedulable).toBe(false);
    expect(box.did).toMatchObject({ off: 0, upgrade: 0, reboot: 0, wipe: 0 });
    const { quarantine, left, want } = await rig.runtime.ledger.of("gpu-02");
    expect([quarantine, left]).toEqual([undefined, undefined]);
    expect.soft(want, type).not.toBe("off");
  }
});

test("refusing the drain question keeps the cordon that a person has set", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
  const box = rig.world.machine("gpu-02");
  box.pods = [{ name: "db-0", irreplaceable: "local-volume" }];
  box.node.unschedulable = true;
  const run = await rig.say("upgrade-requested", { machine: "gpu-02", version: to });
  await rig.answer(run, false);
  expect(await rig.ended(run)).toBe("denied");
  expect(box.node.unschedulable, "a person's cordon stays").toBe(true);
});

test("whoever cancels an upgrade between the installation and the restart is told that another version would start", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
  const box = rig.world.machine("gpu-01");
  const run = await rig.say("rollout-requested", { version: to });
  await rig.answer(run, true);
  await rig.until("it installs", () => box.did.upgrade === 1);
  await rig.say("freeze-requested", { reason: "storm" });
  await rig.clock.sleep(120_000);
  expect([box.did.reboot, box.system.upgradePending]).toEqual([0, true]);
  await rig.say("run-cancel-requested", { run, reason: "not today" });
  const [child] = await rig.runsOf("gpu-01");
  expect(await rig.ended(child?.run ?? "")).toBe("cancelled");
  // Talos takes an installation back only with a restart, so a person decides when.
  expect((await rig.runtime.ledger.of("gpu-01")).left?.obligations).toMatchObject([
    { kind: "cordon" },
    { kind: "pending-upgrade", undo: "talosctl -n gpu-01 rollback" },
  ]);
});

test("refusing to stop a pet that started after the drain leaves the machine in service, and says that another version would start", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
  const box = rig.world.machine("gpu-02");
  const run = await rig.say("upgrade-requested", { machine: "gpu-02", version: to });
  await rig.until("it installs", () => box.did.upgrade === 1);
  box.pods = [{ name: "db-0", irreplaceable: "pet" }];
  await rig.answer(run, false);
  expect(await rig.ended(run)).toBe("denied");
  await rig.clock.sleep(600_000);
  expect([box.isReady(), box.node.unschedulable]).toEqual([true, false]);
  expect((await rig.runtime.ledger.of("gpu-02")).left?.obligations).toMatchObject([{ kind: "pending-upgrade" }]);
});
