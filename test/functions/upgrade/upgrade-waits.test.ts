import { expect, test } from "vitest";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { installBeside } from "#functions/testing/system.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { endOf, inService } from "../clusters.ts";
import { shows, startRig } from "../rig.ts";

const to = "v1.14.1";

async function start() {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions: [upgrade] });
  return { rig, box: rig.world.machine("gpu-02"), order: () => rig.say("upgrade-requested", { machine: "gpu-02", version: to }) };
}

/** A pet starts when the drain has ended, so a guard asks before the installation. */
async function askedBeforeInstalling() {
  const { rig, box, order } = await start();
  const { cluster } = rig.world.ports;
  const { drain } = cluster;
  const startPet = () => box.pods.push({ name: "db-0", irreplaceable: "pet" });
  Object.assign(cluster, { drain: (...given: Parameters<typeof drain>) => drain(...given).finally(startPet) });
  const run = await order();
  await shows(rig, run, "May Lightsout upgrade");
  return { rig, box, run, goOn: () => rig.answer(run, true) };
}

async function frozenBeforeDraining() {
  const { rig, box, order } = await start();
  await rig.say("freeze-requested", { reason: "storm" });
  const run = await order();
  await shows(rig, run, "storm");
  return { rig, box, run, goOn: () => rig.say("freeze-released", {}) };
}

const installByHand = ({ system }: FakeMachine, version: string) =>
  installBeside(system, { version, schematic: system.running?.schematic });

function restart(box: FakeMachine): void {
  box.press("off");
  box.press("on", 1000);
}

test.each([
  ["v1.14.2", "drain", "refused", frozenBeforeDraining],
  ["v1.14.2", "installation", "refused", askedBeforeInstalling],
  [to, "drain", "ok", frozenBeforeDraining],
  [to, "installation", "ok", askedBeforeInstalling],
])("a machine keeps %s if a person installs it while the %s waits", async (version, _, status, wait) => {
  const { rig, box, run, goOn } = await wait();
  installByHand(box, version);
  restart(box);
  await rig.clock.sleep(3_600_000);
  await goOn();
  expect([await rig.ended(run), box.system.running?.version, box.did.upgrade]).toEqual([status, version, 0]);
  await inService(rig);
});

test.each([
  ["restarts the machine", restart],
  ["installs an older system without a restart", (box: FakeMachine) => installByHand(box, "v1.13.2")],
])("the upgrade succeeds if a person %s while the installation waits", async (_, change) => {
  const { rig, box, run, goOn } = await askedBeforeInstalling();
  change(box);
  await rig.clock.sleep(3_600_000);
  await goOn();
  expect(await endOf(rig, run)).toEqual({ status: "ok", reason: "" });
  expect([box.system.running?.version, box.did.upgrade]).toEqual([to, 1]);
  await inService(rig);
});

test("a restart during the installation is not reported as a rollback, and the next upgrade succeeds", async () => {
  const { rig, box, order } = await start();
  const run = await order();
  await rig.until("it installs", () => box.did.upgrade === 1);
  restart(box);
  expect(await endOf(rig, run)).toEqual({ status: "failed", reason: expect.stringContaining("restarted during the installation") });
  await inService(rig);
  expect(await rig.ended(await order())).toBe("ok");
});

test("refusing a question between the drain and the installation leaves the machine as it was found", async () => {
  const { rig, run } = await askedBeforeInstalling();
  await rig.answer(run, false);
  expect(await rig.ended(run)).toBe("denied");
  await inService(rig);
});
