import { expect, test } from "vitest";
import { DeviceError } from "#events";
import { cluster, endOf, inService, wasUntouched } from "../clusters.ts";
import type { Rig } from "../rig.ts";

const request = (rig: Rig) => rig.say("rebuild-requested", { machine: "gpu-02" });

/** Waits for the nth question of a run. */
async function question(rig: Rig, run: string, nth = 0) {
  const asked = async () => (await rig.journal(run)).filter((entry) => entry.is === "asked")[nth];
  await rig.until("a question", asked);
  return (await asked()) as { ask: string; plan: { settings?: object } };
}

test("a disposable machine is not wiped unasked if it would lose settings, and no value is shown", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  rig.box.system.configuration += "encryption: luks2\nsecret: rotated\n";
  rig.world.configs.patches.set("gpu-02", ["secret: old", "sysctl: 1"]);
  const run = await request(rig);
  const { ask, plan } = await question(rig, run);
  expect(ask).toContain(
    "It loses these running settings: encryption. These running settings get other values: secret. These settings are added: sysctl.",
  );
  expect(plan.settings).toEqual({ dropped: ["encryption"], changed: ["secret"], added: ["sysctl"] });
  await rig.answer(run, false);
  expect(await endOf(rig, run)).toMatchObject({ status: "denied" });
  expect(JSON.stringify(await rig.journal(run))).not.toMatch(/luks2|rotated/);
  wasUntouched(rig.box);
});

test("a scripted difference is named too", async () => {
  const rig = await cluster();
  rig.world.configs.differs.set("gpu-02", ["machine.systemDiskEncryption: declared nothing, running luks2"]);
  expect((await question(rig, await request(rig))).ask).toContain("machine.systemDiskEncryption");
});

test("a disposable machine that only gains settings is rebuilt unasked", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  rig.world.configs.patches.set("gpu-02", ["sysctl: 1"]);
  expect(await endOf(rig, await request(rig))).toMatchObject({ status: "ok" });
});

test("a change that is staged for the next boot counts", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  const { talos } = rig.world.ports;
  const { of } = talos;
  talos.of = (...given) => ({ ...of(...given), storedConfiguration: async () => `${rig.box.system.configuration}encryption: luks2\n` });
  expect((await question(rig, await request(rig))).ask).toContain("It loses these running settings: encryption.");
});

test("a configuration that cannot be read needs approval", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  const { talos } = rig.world.ports;
  const { of } = talos;
  const denied = new DeviceError("LO_TALOS_REFUSED", { target: "gpu-02", operation: "configuration", effect: "none" }, "not authorized");
  talos.of = (...given) => ({ ...of(...given), configuration: () => Promise.reject(denied) });
  const run = await request(rig);
  expect((await question(rig, run)).ask).toMatch(/could not be compared, so it may lose settings: .*not authorized/);
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
});

test("a setting that appears while the question is open is asked about again", async () => {
  const rig = await cluster();
  const run = await request(rig);
  await question(rig, run);
  rig.box.system.configuration += "encryption: luks2\n";
  await rig.answer(run, true);
  expect((await question(rig, run, 1)).ask).toContain("It loses these running settings: encryption.");
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  await inService(rig);
});

test("a setting that appears while a guard holds the wipe back ends the rebuild", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  const { cluster: api } = rig.world.ports;
  const { drain } = api;
  api.drain = (...given) => drain(...given).finally(() => rig.say("freeze-requested", { reason: "wait" }));
  const run = await request(rig);
  await rig.clock.sleep(600_000);
  rig.box.system.configuration += "encryption: luks2\n";
  await rig.say("freeze-released", {});
  expect(await endOf(rig, run)).toMatchObject({ status: "refused", reason: expect.stringContaining("did not name: encryption") });
  expect(rig.box.did.wipe).toBe(0);
  await inService(rig);
});

test.for([true, false])("a hung machine shows the copy's age, and is compared once it answers again (approve: %s)", async (approve) => {
  const rig = await cluster();
  rig.box.system.configuration += "encryption: luks2\n";
  rig.box.hang();
  await rig.clock.sleep(60_000);
  rig.world.configs.changedAt.set("gpu-02", rig.clock.now() - 41 * 86_400_000);
  const run = await request(rig);
  expect((await question(rig, run)).ask).toMatch(/whose base file was last changed 41d( \w+)? ago/);
  await rig.answer(run, true);
  expect((await question(rig, run, 1)).ask).toContain("It loses these running settings: encryption. Wipe it anyway?");
  expect(rig.box.did.wipe).toBe(0);
  await rig.answer(run, approve);
  expect(await endOf(rig, run)).toMatchObject({ status: approve ? "ok" : "denied" });
  expect(rig.box.did.wipe).toBe(Number(approve));
  await rig.until("it is Ready", () => rig.box.isReady());
  await inService(rig);
});
