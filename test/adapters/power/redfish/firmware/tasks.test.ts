import { expect, test } from "vitest";
import type { FirmwareComponent } from "#adapters/power/firmware/port.ts";
import { taskOf } from "#adapters/power/redfish/firmware/task-state.ts";
import { dell } from "#adapters/power/redfish/vendors.ts";
import type { PersonalityName } from "#test/lab/redfish-personalities.ts";
import { verdict } from "../rig.ts";
import { firmwareRig, image, permit } from "./rig.ts";

async function updating(vendor: PersonalityName, component: FirmwareComponent = "bios") {
  const rig = await firmwareRig(vendor);
  const { task } = await rig.firmware.update(permit("flash"), await image(component));
  await expect.poll(() => rig.lab.uploads).toHaveLength(1);
  return { ...rig, task, state: async () => (await rig.firmware.findTask({ kind: "update", before: [], task }))?.state };
}

const awaitsReset = [{ MessageId: "Update.1.0.AwaitToActivate" }];

test.each([
  ...["New", "Starting", "Pending", "Running", "Unfamiliar"].map((TaskState) => [{ TaskState }, "running"] as const),
  [{ TaskState: "Starting", Messages: awaitsReset }, "staged"],
  [{ TaskState: "Running", Messages: awaitsReset }, "running"],
  [{ TaskState: "Completed", TaskStatus: "Warning" }, "done"],
  [{ TaskState: "Pending", Oem: { Dell: { JobState: "Scheduled" } } }, "staged"],
  [{ JobState: "Downloaded" }, "running"],
  [{ JobState: "CompletedWithErrors" }, "failed"],
  [{ Command: "ApplyUpdate", State: "Pending" }, "staged"],
])("%j is %s", (body, state) => {
  expect(taskOf(body, "update", dell).state).toBe(state);
});

test("a task does not repeat the secret of a download", () => {
  const body = { JobState: "Failed", Message: `Cannot get /firmware/bQ/${"a1".repeat(16)}/bios.exe` };
  expect(taskOf(body, "update", dell).raw).toBe("Failed: Cannot get /firmware/bQ/***/bios.exe");
});

test.each([
  ["dell", "critical", "failed"],
  ["lenovo", "critical", "failed"],
  ["hpe", "failed", "failed"],
  ["dell", "stuck", "failed"],
  ["dell", "hangs", "running"],
  ["dell", "vanishes", undefined],
  ["lenovo", "no-effect", "done"],
] as const)("%s with the fault %s: the task is %s, and the version stays", async (vendor, fault, expected) => {
  const { firmware, lab, pass, restart, state } = await updating(vendor);
  lab.faults.update = fault;
  await pass(40);
  expect(await state()).toBe(expected);
  await restart();
  expect((await firmware.running()).bios).toBe("2.4.1 (03/11/2025)");
  expect(lab.interrupted).toHaveLength(fault === "hangs" ? 1 : 0);
});

test("a Dell job ignores a kexec, and outlasts its task", async () => {
  const { host, pass, restart, state } = await updating("dell");
  await pass(10);
  host.kexec();
  await pass(20);
  expect(await state()).toBe("staged");
  await restart();
  await pass(601);
  expect(await state()).toBe("done");
});

test("a job is followed on an iDRAC that restarts the host by itself, twice", async () => {
  const { host, lab, pass, state } = await updating("dell");
  Object.assign(lab.faults, { restartsHost: true, startsTwice: true });
  await pass(10);
  expect(await state()).toBe("running");
  await pass(40);
  expect([await state(), host.bios, host.count.reset]).toEqual(["done", "9.9", 2]);
});

test("after a BMC restart, another task with the same id is not ours", async () => {
  const { firmware, pass, state, task } = await updating("openbmc", "bmc");
  const before = await firmware.tasks();
  await pass(100);
  expect((await firmware.update(permit("flash"), await image("bmc"))).task?.id).toBe(task?.id);
  expect(await state()).toBeUndefined();
  expect(await firmware.findTask({ kind: "update", before })).toMatchObject({ state: "running" });
});

test("Supermicro's finished verification does not end the update", async () => {
  const { firmware, lab, pass, state } = await updating("supermicro");
  await pass(40);
  for (const job of lab.jobs) job.name = "BIOS Verify";
  expect(await state()).toBe("running");
  await firmware.update(permit("flash"), await image("bios"));
  await pass(40);
  expect(await state()).toBe("done");
});

test("a task that has handed its work to a job runs as long as that job", async () => {
  const { bmc, state, task } = await updating("lenovo");
  const job = "/redfish/v1/JobService/Jobs/1";
  const Messages = [{ MessageId: "Update.1.0.OperationTransitionedToJob", MessageArgs: [job] }];
  const bodies = new Map<unknown, object>([[task?.path, { Id: task?.id, TaskState: "Completed", Messages }]]);
  bmc.intercept = ({ path }) => (bodies.has(path) ? { status: 200, body: bodies.get(path) } : undefined);
  bodies.set(job, { JobState: "Running" });
  expect(await state()).toBe("running");
  bodies.set(job, { JobState: "Completed", JobStatus: "Critical" });
  expect(await state()).toBe("failed");
  bodies.delete(job);
  expect(await state()).toBeUndefined();
});

test("the client follows a BMC that returns and fails again", async () => {
  const { lab, pass, state } = await updating("dell", "bmc");
  lab.faults.restartsAgainMs = 80_000;
  await pass(100);
  expect(await state()).toBe("done");
  await pass(30);
  expect(await verdict(state())).toBe("LO_BMC_UNREACHABLE, none");
  await pass(60);
  expect(await state()).toBe("done");
});

test.each(["LO_BMC_AUTH", "LO_BMC_CERTIFICATE"])("a BMC that returns changed is reported as %s", async (code) => {
  const { bmc, firmware, lab, pass } = await updating("dell", "bmc");
  lab.faults.onNewBmc = code === "LO_BMC_AUTH" ? () => bmc.changePassword("factory") : bmc.changeCertificate;
  await pass(100);
  expect(await verdict(firmware.running())).toBe(`${code}, none`);
});

test.each([403, 500])("jobs that answer %i do not count as none", async (status) => {
  const { bmc, firmware, writes } = await firmwareRig();
  bmc.intercept = ({ path }) => (path.includes("/Jobs") ? { status } : undefined);
  expect(await verdict(firmware.update(permit("flash"), await image("bios")))).toBe("LO_BMC_REFUSED, none");
  expect(writes()).toEqual([]);
});

test("somebody else's job blocks both acts, and is never deleted", async () => {
  const { firmware, host, writes } = await firmwareRig();
  host.faults.stagedUpdate = true;
  await expect(firmware.update(permit("flash"), await image("bmc"))).rejects.toThrow("unfinished task: Firmware Update: BIOS (JID_1");
  expect(await verdict(firmware.setBios(permit("set-bios"), { ErrPrompt: "Disabled" }))).toBe("LO_BMC_BUSY, none");
  expect(writes()).toEqual([]);
});
