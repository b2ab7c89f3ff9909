// What prevents a failed rebuild, and what follows one.
import { expect, test, vi } from "vitest";
import { ImageNotFoundError } from "#adapters/os/port.ts";
import { loadFunctions } from "#config/wire/functions.ts";
import { cluster, endOf, inService, rebuilt, rebuiltUnasked, wasUntouched } from "../clusters.ts";
import { question } from "../reload.ts";
import { lost, rack, shows, startRig } from "../rig.ts";

const machine = "gpu-02";
const functions = await loadFunctions(undefined);

async function watched() {
  const rig = await startRig({ machines: rack.slice(0, 3), functions, watch: ["recovery", "attention"] });
  await rig.pass(6);
  return { rig, box: rig.world.machine(machine) };
}

test("a machine that cannot pull its installer is not touched, unless it is powered off first", async () => {
  const rig = await cluster({ functions });
  rig.box.system.faults.pullFails = "no such host";
  expect(await rebuilt(rig)).toMatchObject({ status: "refused", reason: expect.stringMatching(/its installer.*no such host.*power off/) });
  wasUntouched(rig.box);
  await rig.ended(await rig.say("power-off-requested", { machine }));
  expect(await rebuilt(rig)).toMatchObject({ status: "ok" });
  await inService(rig);
});

test("a registry error that passes does not end an approved rebuild", async () => {
  const rig = await cluster({ functions });
  rig.box.system.faults.pullFails = "connection reset by peer";
  const run = await rig.say("rebuild-requested", { machine });
  expect(await question(rig, run)).toContain(
    "It needs factory.talos.dev after the wipe, which is not checked if it has the installer cached",
  );
  await rig.answer(run, true);
  await shows(rig, run, "connection reset by peer");
  await rig.clock.sleep(5000);
  rig.box.system.faults.pullFails = undefined;
  expect(await rig.ended(run)).toBe("ok");
});

test("a missing installer is refused at once, without the advice to skip the check", async () => {
  const rig = await cluster({ functions });
  const pullImage = vi.fn().mockRejectedValue(new ImageNotFoundError(machine, "not found"));
  Object.assign(rig.world.ports.talos.of(machine), { pullImage });
  const { reason, status } = await rebuilt(rig);
  expect([status, reason, pullImage.mock.calls.length]).toEqual(["refused", expect.stringContaining("not found"), 1]);
  expect(reason).not.toContain("power off");
  wasUntouched(rig.box);
});

test.each([false, true])("a wiped machine is not power-cycled, and can be rebuilt again; released: %s", async (isReleased) => {
  const { box, rig } = await watched();
  box.system.faults.downloadMs = 3_600_000;
  expect([(await rebuilt(rig)).status, box.did.wipe]).toEqual(["failed", 1]);
  box.system.faults.downloadMs = 0;
  await rig.pass(5);
  if (isReleased) await rig.say("hold-released", { scope: "machine", name: machine });
  await rig.pass(15);
  expect((await rig.runsOf(machine)).map((run) => run.function)).toEqual(["rebuild"]);
  expect((await rig.entries()).flatMap(({ commands }) => commands)).toContain(`lightsout rebuild ${machine}`);
  expect(await rebuilt(rig)).toMatchObject({ status: "ok" });
  await inService(rig);
  await rig.pass(2);
  expect(await rig.entries()).toEqual([]);
});

test("a recovery that another program requests is refused for a wiped machine", async () => {
  const rig = await cluster({ functions });
  rig.world.netboot.answersTalos = false;
  await rebuilt(rig);
  await rig.say("hold-released", { scope: "machine", name: machine });
  expect(await endOf(rig, await lost(rig))).toEqual({ status: "refused", reason: expect.stringContaining("lightsout rebuild gpu-02") });
  expect(rig.box.did.off).toBe(1);
});

test("a second failure replaces the quarantine, and a guard's quarantine still refuses a rebuild", async () => {
  const rig = await cluster();
  const { ledger } = rig.runtime;
  rig.box.host.gpusMissing = 1;
  await rebuilt(rig);
  const { run, status } = await rebuilt(rig);
  expect([status, (await ledger.of(machine)).quarantine?.run]).toEqual(["failed", run]);
  await ledger.change(machine, (now) => ({ ...now, quarantine: { ...now.quarantine, after: "guard" } }));
  expect([(await rebuiltUnasked(rig)).status, rig.box.did.wipe]).toEqual(["refused", 2]);
});

test("a refused network boot is shown during the wait, and leaves no machine half installed", async () => {
  const { box, rig } = await watched();
  const { netboot } = rig.world;
  netboot.serves = false;
  const run = await rig.say("rebuild-requested", { machine });
  await rig.answer(run, true);
  await rig.until("it is powered on", () => box.did.on === 1);
  (await netboot.arms.of(machine)).refused.push({ address: "192.0.2.99", why: "it has another address", at: rig.clock.now() });
  const why = "192.0.2.99 asked to boot as gpu-02 and was refused: it has another address";
  await shows(rig, run, why);
  await rig.pass(2);
  expect(await rig.entries()).toMatchObject([{ id: "boot-refused/gpu-02", why }]);

  await netboot.arms.disarm(machine, { why: "by alice" });
  expect(await rig.ended(run)).toBe("failed");
  expect((await rig.runtime.ledger.of(machine)).left?.obligations.map(({ kind }) => kind)).toEqual(["cordon", "boot-override"]);
  netboot.serves = true;
  expect(await rebuilt(rig)).toMatchObject({ status: "ok" });
  await inService(rig);
});
