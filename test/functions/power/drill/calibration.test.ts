import { expect, test } from "vitest";
import { chooseSignal, whyNoSignal } from "#functions/power/rules/drill/calibration.ts";
import { fastSite, name } from "../../recovery/fast-site.ts";
import { createSlowDevices } from "../../slow-devices.ts";

/** One character for each 10 s. The machine answers at first and at last. */
const life = "++......++";

test.each([
  ["a stage that leaves and returns", "0011110000", "0000000000", "stage"],
  ["the signal that moves sooner", "0000000111", "0011111111", "log"],
  ["no stage that a probe could miss", "0010000000", "0000000000", undefined],
  ["no signal that moves while the machine still answers", "0111111111", "0123456789", undefined],
  ["no signal that moves only after the boot", "0000000000", "0000000011", undefined],
])("a drill chooses %s", (_, stages, logs, chosen) => {
  const signalsAt = (index: number) => ({ values: { stage: stages.charAt(index), log: logs.charAt(index) }, firmware: "1" });
  const samples = [...life].map((sign, index) => ({ at: index * 10_000, isAlive: sign === "+", signals: signalsAt(index) }));
  expect(chooseSignal(signalsAt(0), samples)?.signal).toBe(chosen);
});

test.each([true, false])("a drill with --manual-reboot passes, and calibrates only if you reboot: %s", async (reboots) => {
  const { box, failover, pass, rig, runDrill } = await fastSite({ isDrilled: false, post: 30, facts: { bootTime: "2m" } });
  box.volumes = [];
  const run = await runDrill({ manualReboot: true });
  await rig.until("it waits", async () => (await rig.summary(run))?.step === "waiting for you to reboot it from inside");
  await pass(200);
  if (reboots) box.panic(1000);
  expect(await rig.ended(run)).toBe("ok");
  await pass(30);
  expect([box.did.reboot, box.node.unschedulable]).toEqual([0, false]);
  expect(await failover()).toMatchObject(reboots ? { hungMs: 85_000 } : { shorten: [expect.stringContaining("did not reboot")] });
  expect(await rig.runtime.incidents.of(name)).toBeUndefined();
});

test("a drill passes if no signal moves, and why says so", async () => {
  const { box, failover } = await fastSite({ post: 30, signal: { kind: "reset-time", delayMs: Number.POSITIVE_INFINITY } });
  expect(box.did.reboot).toBe(1);
  expect((await failover())?.shorten).toEqual([expect.stringContaining("no boot signal changed")]);
});

test.each([3000, 6000])("a drill stores and prints the speed of a BMC that takes %i ms, and calibrates", async (requestMs) => {
  const { box, failover, pass, rig, runDrill } = await fastSite({ isDrilled: false, post: 60, devices: createSlowDevices({ requestMs }) });
  box.volumes = [];
  const run = await runDrill();
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.ports.drills.of(name))?.requestMs).toBe(requestMs);
  expect(JSON.stringify((await rig.journal(run)).at(-1))).toContain(`The BMC takes ${requestMs / 1000}s per request`);
  await pass(60);
  expect(await failover()).toMatchObject({ signal: "counter" });
});

test("a drill does not choose a signal that may have changed before the machine went silent", () => {
  const signalsAt = (index: number) => ({ values: { log: "0111".charAt(index) }, firmware: "1" });
  const samples = [..."+..+"].map((sign, index) => ({ at: index * 30_000, isAlive: sign === "+", signals: signalsAt(index) }));
  expect([chooseSignal(signalsAt(0), samples), whyNoSignal(samples)]).toEqual([undefined, expect.stringContaining("too slowly")]);
});
