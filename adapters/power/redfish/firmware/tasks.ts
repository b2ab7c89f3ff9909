import { DeviceError, present } from "#events";
import { type Fields, fields, link, list, pathOf, text, texts } from "../../fields.ts";
import type { FirmwareTask, TaskQuery, TaskRef } from "../../firmware/port.ts";
import { isRefusal } from "../client.ts";
import { maxMembers, pagesOf } from "../collection.ts";
import { idOf } from "../paths.ts";
import { type Reply, statusOfError } from "../reply.ts";
import { type Reading, readIfThere } from "./context.ts";
import { isUnfinished, kindOf, serviceTaskId, serviceTaskOf, taskOf } from "./task-state.ts";

const hasState = (body: unknown): boolean => ["TaskState", "JobState", "State"].some((name) => text(body, name) !== undefined);

/** Reads every task and job. `readUpdates` reads only the newest, because a power cut waits for it. */
export async function readTasks(reading: Reading): Promise<FirmwareTask[]> {
  const { service } = reading;
  const { quirks } = service;
  const updates = await readIfThere(reading, service.updates);
  const jobs = quirks.firmware?.jobs;
  const collections = [
    link(await readIfThere(reading, service.tasks), "Tasks"),
    quirks.updateQueue && link(updates, ...quirks.updateQueue),
    jobs && link(await readIfThere(reading, service.manager), ...jobs),
  ];
  const found = new Map<string, FirmwareTask>();
  for (const collection of collections) {
    for (const body of collection === undefined ? [] : await readMembers(reading, collection)) {
      const kind = kindOf(body, quirks);
      const task = kind && taskOf(await withJob(reading, body), kind, quirks);
      // A job replaces its task, but hides no failure.
      if (task && found.get(task.id)?.state !== "failed") found.set(task.id, task);
    }
  }
  const ofService = serviceTaskOf(updates, quirks);
  return [...found.values(), ...(ofService ? [ofService] : [])];
}

async function readMembers(reading: Reading, collection: string, expand: string = reading.service.expand): Promise<Fields[]> {
  const found: Fields[] = [];
  try {
    for await (const page of pagesOf(reading.client, expand ? `${collection}?${expand}` : collection, maxMembers, reading.signal)) {
      for (const member of page) found.push(hasState(member) ? fields(member) : await readIfThere(reading, link(member)));
    }
  } catch (error) {
    if (expand && isRefusal(error)) return readMembers(reading, collection, "");
    if (statusOfError(error) !== 404) throw error;
  }
  return found;
}

/** A task may end by handing its work to a job (DMTF's Update registry). The job's state then counts. */
async function withJob(reading: Reading, task: Fields): Promise<Fields> {
  const handover = list(task, "Messages").find((message) => text(message, "MessageId")?.endsWith(".OperationTransitionedToJob"));
  const { JobState, JobStatus, Messages, PercentComplete } = await readIfThere(reading, pathOf(texts(handover, "MessageArgs")[0]));
  return JobState === undefined ? task : { ...task, JobState, TaskStatus: JobStatus, Messages, PercentComplete };
}

/** Throws `LO_BMC_BUSY` (effect none) if a task is unfinished. */
export function assertIdle(machine: string, operation: string, tasks: readonly FirmwareTask[]): void {
  const busy = tasks.find(isUnfinished);
  if (!busy) return;
  const message = `the BMC has an unfinished task: ${busy.name} (${busy.id}, ${busy.raw})`;
  throw new DeviceError("LO_BMC_BUSY", { target: machine, operation, effect: "none" }, message, {
    hint: "Let the task finish, or delete it in the BMC's web interface",
  });
}

/** The task that an accepted request names, in its body or in `Location`. Never throws, because the request was sent. */
export async function taskInReply(reading: Reading, reply: Reply): Promise<TaskRef | undefined> {
  const path = [link(reply.body), pathOf(reply.header("location"))]
    .find((one) => /task|job/i.test(one ?? ""))
    ?.replace(/\/Monitor\/?$/, "");
  if (path === undefined) return undefined;
  const read = await readIfThere(reading, path).catch((): Fields => ({}));
  const body = hasState(read) ? read : fields(reply.body);
  if (hasState(body)) {
    const { id, startedAt } = taskOf(body, "update", reading.service.quirks);
    return { id: id || idOf(path), path: link(body) ?? path, ...present({ startedAt }) };
  }
  // A monitor's id need not be that of its task, which `findTask` then finds by comparison.
  return /monitor|taskmon/i.test(path) ? undefined : { id: idOf(path), path };
}

const isSameTask = (one: TaskRef, other: TaskRef): boolean =>
  one.id === other.id && (one.startedAt === undefined || other.startedAt === undefined || one.startedAt === other.startedAt);

/** Of several tasks, the one that forbids most counts. */
const precedence: readonly FirmwareTask["state"][] = ["running", "failed", "staged", "done"];

export async function findTask(reading: Reading, { before, kind, task }: TaskQuery): Promise<FirmwareTask | undefined> {
  const all = (await readTasks(reading)).filter((one) => one.kind === kind);
  let candidates = all.filter((one) => !before.some((known) => isSameTask(known, one)));
  const isFirstTask = ({ name, state }: FirmwareTask): boolean =>
    state === "done" && reading.service.quirks.firmware?.firstTask?.test(name) === true;

  if (task?.id.startsWith(serviceTaskId)) candidates.push(...all.filter(({ id }) => id.startsWith(serviceTaskId)));
  else if (task) {
    const named = all.find((one) => isSameTask(task, one)) ?? (await readUnlisted(reading, task, kind));
    if (!named) return undefined;
    candidates = [named, ...candidates.filter(({ state }) => isFirstTask(named) || state === "running")];
  }
  const flashing = candidates.filter((one) => !isFirstTask(one));
  if (flashing.length === 0) return candidates[0] && { ...candidates[0], state: "running" };
  return precedence.flatMap((state) => flashing.filter((one) => one.state === state))[0];
}

/** A task that is in no collection, or whose wording does not say what it does. */
async function readUnlisted(reading: Reading, task: TaskRef, kind: FirmwareTask["kind"]): Promise<FirmwareTask | undefined> {
  const body = await readIfThere(reading, task.path);
  const found = hasState(body) ? taskOf(await withJob(reading, body), kind, reading.service.quirks) : undefined;
  return found && isSameTask(task, found) ? found : undefined;
}
