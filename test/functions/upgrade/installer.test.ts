import { expect, test } from "vitest";
import { DeviceError, UnsupportedError } from "#events";
import upgrade from "#functions/upgrade/upgrade.ts";
import { endOf, inService } from "../clusters.ts";
import { lastOf, startRig } from "../rig.ts";

const to = "v1.14.0";

async function start(faults = {}) {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"], functions: [upgrade] });
  const box = rig.world.machine("gpu-02");
  Object.assign(box.system.faults, faults);
  const { talos } = rig.world.ports;
  const { of } = talos;
  const replace = (calls) => Object.assign(talos, { of: (...given) => ({ ...of(...given), ...calls }) });
  return { rig, box, replace, request: () => rig.say("upgrade-requested", { machine: "gpu-02", version: to }) };
}

const refused = async () => {
  throw new DeviceError("LO_TALOS_REFUSED", { target: "gpu-02", operation: "logs", effect: "none" }, "log was not registered");
};

test.each([
  ["does not have it", async () => undefined],
  ["cannot be read", refused],
  ["is not offered by the port", () => Promise.reject(new UnsupportedError("gpu-02", "logs", "the port lacks it"))],
])("exit code 0 is enough if the log %s", async (_, lastUpgrade) => {
  const { rig, box, replace, request } = await start();
  replace({ lastUpgrade });
  const run = await request();
  await rig.until("it reboots", () => box.did.reboot === 1, 120_000);
  expect([await rig.ended(run), box.system.running?.version]).toEqual(["ok", to]);
});

test("the reboot waits for an installer that continues through a network failure", async () => {
  const { rig, box, request } = await start({ losesAnswers: true, installMs: 300_000 });
  const run = await request();
  await rig.until("it installs", () => box.did.upgrade === 1);
  box.system.faults.silent = true;
  await rig.clock.sleep(60_000);
  box.system.faults.silent = false;
  await rig.clock.sleep(200_000);
  expect(box.did.reboot).toBe(0);
  expect([await rig.ended(run), box.system.running?.version, box.did.upgrade]).toEqual(["ok", to, 1]);
});

test("without a response or a log, the run parks and neither installs again nor reboots", async () => {
  const { rig, box, replace, request } = await start({ losesAnswers: true });
  replace({ lastUpgrade: async () => undefined });
  const run = await request();
  expect(await rig.ended(run)).toBe("parked");
  expect(await lastOf(rig, run)).toContain("the log of machined does not show this installation");
  expect(box.did).toMatchObject({ upgrade: 1, reboot: 0 });
});

test.each([false, true])("a failed installer returns the machine to service at once (response lost: %s)", async (losesAnswers) => {
  const { rig, box, request } = await start({ installerExit: 3, losesAnswers });
  const run = await request();
  await rig.until("it is uncordoned", () => box.did.uncordon === 1, 120_000);
  expect(await endOf(rig, run)).toEqual({ status: "failed", reason: expect.stringContaining("the installer failed with exit code 3") });
  expect(box.did).toMatchObject({ upgrade: 1, reboot: 0 });
  await inService(rig);
  box.system.faults.installerExit = 0;
  expect([await rig.ended(await request()), box.system.running?.version]).toEqual(["ok", to]);
});

test("a false exit code 0 does not end as a successful upgrade", async () => {
  const { rig, box, replace, request } = await start();
  replace({ upgrade: (permit) => permit.gate().then(() => ({ answer: "the installer ended with exit code 0" })) });
  expect([await rig.ended(await request()), box.system.running?.version, box.did.reboot]).toEqual(["failed", "v1.13.9", 1]);
});

test("an installer that somebody else has started is not interrupted", async () => {
  const { rig, box, request } = await start();
  box.system.lastUpgrade = { id: "theirs", image: "registry.example/installer:v1.13.10" };
  expect(await endOf(rig, await request())).toEqual({ status: "refused", reason: expect.stringContaining("already in progress") });
  expect(box.did).toMatchObject({ upgrade: 0, reboot: 0 });
  await inService(rig);
});

test("no power cycle is offered if the configuration stops the boot after an upgrade", async () => {
  const { rig, box, request } = await start();
  box.system.configuration += "\nbadFile: /etc/multipath.conf\n";
  const { reason, status } = await endOf(rig, await request());
  expect([status, reason]).toEqual(["failed", expect.stringContaining("cannot boot with its configuration")]);
  expect(reason).not.toContain("power cycle");
  expect(box.did.off).toBe(0);
});
