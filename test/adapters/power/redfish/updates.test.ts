import { expect, test } from "vitest";
import type { Activity } from "#adapters/power/port.ts";
import { problem } from "#test/lab/redfish-replay.ts";
import { listing, ref, sample } from "#test/lab/redfish-samples.ts";
import { replayed } from "./replayed.ts";

async function activityOf(Manufacturer: string, resources: Parameters<typeof sample>[1], status?: number): Promise<Activity> {
  const recording = sample({ Manufacturer }, { TaskService: { Tasks: ref("Tasks") }, ...resources });
  Object.assign(recording.resources["/redfish/v1"] ?? {}, {
    Tasks: ref("TaskService"),
    JobService: ref("JobService"),
    UpdateService: ref("UpdateService"),
  });
  const { bmc, power } = await replayed(recording);
  bmc.intercept = ({ url }) => (status && String(url).endsWith("/Tasks") ? problem(status, "GeneralError") : undefined);
  const activity = await power.activity();
  // Lightsout's own updates must wait for everything that the guard sees.
  const open = status ? undefined : (await power.firmware?.tasks())?.filter(({ state }) => state === "running" || state === "staged");
  if (open) expect(open.length > 0).toBe(activity.firmwareUpdate || activity.stagedUpdate !== undefined);
  return activity;
}

const Name = "Firmware Update: BIOS";
const expected = { running: [true, Name, undefined], staged: [false, undefined, Name], absent: [false, undefined, undefined] };
const summary = ({ firmwareUpdate, stagedUpdate, update }: Activity) => [firmwareUpdate, update, stagedUpdate];
const job = (JobState: string) => ({ Oem: { Dell: { JobState } } });
const awaiting = { Messages: [{ MessageId: "Update.1.0.AwaitToActivate" }] };

test.each([
  ["running", { TaskState: "Running", ...job("Running") }],
  ["running", { TaskState: "Pending", ...job("Running") }],
  ["staged", { TaskState: "Starting", ...job("Scheduled") }],
  ["staged", { TaskState: "Pending", ...job("Scheduled") }],
  ["absent", { TaskState: "Completed", ...job("Completed") }],
  ["running", { TaskState: "Starting" }],
  ["running", { TaskState: "Cancelling" }],
  ["staged", { TaskState: "Pending" }],
  ["staged", { TaskState: "Starting", ...awaiting }],
  ["running", { TaskState: "Running", ...awaiting }],
  ["running", { TaskState: "Unfamiliar" }],
  ["staged", { TaskState: "Starting", ...job("Downloaded") }],
  ["absent", { TaskState: "Exception" }],
  ["absent", { TaskState: "Running", Name: "Export: Server Configuration Profile" }],
] as const)("an update is %s with the task %j", async (phase, task) => {
  expect(summary(await activityOf("Dell Inc.", { Tasks: listing("Tasks/1"), "Tasks/1": { Name, ...task } }))).toEqual(expected[phase]);
});

test.each([
  ["staged", { State: "Pending" }],
  ["running", { State: "InProgress" }],
  ["absent", { State: "Complete" }],
  ["absent", { State: "InProgress", Command: "Wait" }],
] as const)("an update is %s with %j in the queue of an iLO", async (phase, entry) => {
  const UpdateService = { Oem: { Hpe: { State: "Complete", UpdateTaskQueue: ref("Queue") } } };
  const resources = { UpdateService, Queue: listing("Queue/1"), "Queue/1": { Name, Command: "ApplyUpdate", ...entry } };
  expect(summary(await activityOf("HPE", resources))).toEqual(expected[phase]);
});

test.each([0, 29])("a running update is found at position %i of 30 staged ones", async (position) => {
  const tasks = Array.from({ length: 30 }, (_, n) => [`Tasks/${n}`, { Name, TaskState: n === position ? "Running" : "Pending" }] as const);
  const activity = await activityOf("Lenovo", { Tasks: listing(...tasks.map(([path]) => path)), ...Object.fromEntries(tasks) });
  expect(summary(activity)).toEqual([true, Name, Name]);
});

test.each([
  [500, true],
  [404, undefined],
  [403, undefined],
])("if the tasks answer %i, updatesUnknown is %s", async (status, expected) => {
  expect((await activityOf("Lenovo", {}, status)).updatesUnknown).toBe(expected);
});

const handover = { MessageId: "Update.1.0.OperationTransitionedToJob", MessageArgs: [ref("Jobs/1")["@odata.id"]] };
const handedOver = { Tasks: listing("Tasks/1"), "Tasks/1": { Name: "Task 0c1d", TaskState: "Completed", Messages: [handover] } };
const listedJobs = {
  JobService: { Jobs: ref("Jobs") },
  Jobs: listing("Jobs/PowerOn", "Jobs/1"),
  "Jobs/PowerOn": { Name: "Power On", JobState: "Suspended" },
};

test.each([
  ["running", "Lenovo", "Running", { ...handedOver, ...listedJobs }],
  ["running", "Lenovo", "Running", listedJobs],
  ["running", "Contoso", "Running", handedOver],
  ["staged", "Lenovo", "Pending", { ...handedOver, ...listedJobs }],
  ["absent", "Lenovo", "Completed", { ...handedOver, ...listedJobs }],
] as const)("an update is %s if a job of a %s is %s (case %#)", async (phase, vendor, JobState, resources) => {
  expect(summary(await activityOf(vendor, { ...resources, "Jobs/1": { Name, JobState } }))).toEqual(expected[phase]);
});

test.each([
  ...["Preparing", "Downloading", "VerifyingFirmware", "Flashing", "Unfamiliar"].map((status) => [status, true] as const),
  ...["", null, "Completed", "Done", "Failed when Preparing Flash Device Area."].map((status) => [status, false] as const),
])("with AMI's status %j, a flash is running: %s", async (UpdateStatus, isRunning) => {
  for (const Oem of [{ AMIUpdateService: { UpdateInformation: { UpdateStatus } } }, { Ami: { UpdateStatus } }])
    expect((await activityOf("AMI", { UpdateService: { Oem } })).firmwareUpdate).toBe(isRunning);
});

test.each([
  ["AMI", { AMIUpdateService: { UpdateStatus: "Flashing" } }],
  ["HPE", { AMIUpdateService: { UpdateStatus: "Flashing" } }],
  ["Lenovo", { UpdateStatus: "Flashing" }],
  ["Contoso", { UpdateStatus: "Done", Parts: [{ UpdateStatus: "Flashing" }] }],
])("a flash on a BMC of %s is found in the Oem %j", async (vendor, Oem) => {
  expect((await activityOf(vendor, { UpdateService: { Oem } })).firmwareUpdate).toBe(true);
});
