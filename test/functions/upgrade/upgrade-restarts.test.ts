import { expect, test } from "vitest";
import upgrade from "#functions/upgrade/upgrade.ts";
import { reload } from "../reload.ts";
import { lastOf, startRig } from "../rig.ts";

const to = "v1.14.0";
const start = () => startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions: [upgrade] });

test("a machine that restarts while it is drained is not reported as rolled back, and may be upgraded later", async () => {
  const rig = await start();
  const box = rig.world.machine("gpu-02");
  const run = await rig.say("upgrade-requested", { machine: "gpu-02", version: to });
  await rig.until("it is drained", () => box.did.drain === 1);
  box.press("off");
  box.press("on", 1000);
  const status = await rig.ended(run);
  const last = await lastOf(rig, run);
  expect.soft(last, `upgrade was sent ${box.did.upgrade} times`).not.toContain("rolled back");
  const again = await rig.say("upgrade-requested", { machine: "gpu-02", version: to });
  expect([status, await rig.ended(again), await lastOf(rig, again)]).toEqual([expect.any(String), "ok", expect.any(String)]);
});

test("a version that is declared during an upgrade leaves the machine in service with the version of this upgrade", async () => {
  const rig = await start();
  const box = rig.world.machine("gpu-02");
  rig.world.configs.declare("gpu-02", { version: to });
  const run = await rig.say("upgrade-requested", { machine: "gpu-02" });
  await rig.until("it restarts", () => box.did.reboot === 1);
  rig.world.configs.declare("gpu-02", { version: "v1.14.1" });
  await reload(rig, [upgrade]);
  const status = await rig.ended(run);
  expect.soft([status, await lastOf(rig, run)]).toEqual(["ok", expect.any(String)]);
  expect(box.system.running?.version).toBe(to);
  expect.soft(box.node.unschedulable).toBe(false);
  expect((await rig.runtime.ledger.of("gpu-02")).quarantine).toBeUndefined();
});

test("a schematic that is declared during an upgrade leaves the machine in service", async () => {
  const rig = await start();
  const box = rig.world.machine("gpu-02");
  const run = await rig.say("upgrade-requested", { machine: "gpu-02", version: to });
  await rig.until("it restarts", () => box.did.reboot === 1);
  rig.world.configs.declare("gpu-02", { schematic: "5d5d5d5d".repeat(8) });
  await reload(rig, [upgrade]);
  expect.soft([await rig.ended(run), await lastOf(rig, run)]).toEqual(["ok", expect.any(String)]);
  expect(box.node.unschedulable).toBe(false);
});
