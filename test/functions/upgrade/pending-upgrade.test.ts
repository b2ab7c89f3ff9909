import { expect, onTestFinished, test } from "vitest";
import { pendingUpgradesController } from "#adapters/os/watcher.ts";
import { runController } from "#events";
import rebuild from "#functions/install/rebuild.ts";
import powerOn from "#functions/power/power-on.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { endOf } from "../clusters.ts";
import { type Rig, startRig } from "../rig.ts";

const functions = [rollout, upgrade, rebuild, powerOn];

/** Upgrades `gpu-01`, and cancels the run after it has installed the new version and before the machine restarts. */
async function leaveUpgradePending(rig: Rig) {
  const box = rig.world.machine("gpu-01");
  const run = await rig.say("upgrade-requested", { machine: "gpu-01", version: "v1.14.0" });
  await rig.until("it installs", () => box.did.upgrade === 1);
  await rig.say("freeze-requested", { reason: "storm" });
  await rig.clock.sleep(120_000);
  await rig.say("run-cancel-requested", { run, reason: "not today" });
  expect(await rig.ended(run)).toBe("cancelled");
  await rig.say("freeze-released", {});
  return box;
}

test("power on does not hide a pending upgrade", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
  const box = await leaveUpgradePending(rig);
  await rig.clock.sleep(60_000);
  const on = await rig.say("power-on-requested", { machine: "gpu-01" });
  expect(await endOf(rig, on)).toMatchObject({ status: "ok" });
  expect([box.did.reboot, box.system.upgradePending]).toEqual([0, true]);
  expect((await rig.runtime.ledger.of("gpu-01")).left?.obligations).toMatchObject([{ kind: "pending-upgrade" }]);
});

test("a pending upgrade that a person has started with a restart is no longer listed as pending", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions: [...functions, nodeLost], watch: true });
  onTestFinished(runController(rig.runtime, pendingUpgradesController(rig.world.ports.talos, rig.runtime)));
  const box = await leaveUpgradePending(rig);
  box.press("off");
  box.press("on", 60_000);
  await rig.clock.sleep(6 * 3_600_000);
  expect([box.system.running?.version, box.system.upgradePending]).toEqual(["v1.14.0", false]);
  expect((await rig.runtime.ledger.of("gpu-01")).left?.obligations.map(({ kind }) => kind) ?? []).not.toContain("pending-upgrade");
});

test("the mark stays while the upgrade is pending, and goes without any run when Talos has none pending", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
  onTestFinished(runController(rig.runtime, pendingUpgradesController(rig.world.ports.talos, rig.runtime)));
  const box = await leaveUpgradePending(rig);
  const marks = async () => (await rig.runtime.ledger.of("gpu-01")).left?.obligations.map(({ kind }) => kind) ?? [];
  await rig.clock.sleep(3_600_000);
  expect(await marks()).toContain("pending-upgrade");
  box.press("off");
  box.press("on", 15_000);
  await rig.clock.sleep(3_600_000);
  expect(await marks()).not.toContain("pending-upgrade");
});

test("the next upgrade reboots into the waiting system, and does not overwrite the fallback with a second installation", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
  const box = await leaveUpgradePending(rig);
  await rig.say("hold-released", { scope: "machine", name: "gpu-01" });
  const run = await rig.say("upgrade-requested", { machine: "gpu-01", version: "v1.14.0" });
  expect(await endOf(rig, run)).toEqual({ status: "ok", reason: "" });
  expect([box.system.running?.version, box.did.upgrade, box.did.reboot]).toEqual(["v1.14.0", 1, 1]);
  expect((await rig.runtime.ledger.of("gpu-01")).left).toBeUndefined();
});

test("an upgrade to the running version replaces the waiting system, also after Talos's log has rotated", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions });
  const box = await leaveUpgradePending(rig);
  box.system.lastUpgrade = undefined;
  await rig.say("hold-released", { scope: "machine", name: "gpu-01" });
  const run = await rig.say("upgrade-requested", { machine: "gpu-01", version: "v1.13.9" });
  expect(await endOf(rig, run)).toEqual({ status: "ok", reason: "" });
  expect([box.system.slots[box.system.next]?.version, box.did.upgrade]).toEqual(["v1.13.9", 2]);
});
