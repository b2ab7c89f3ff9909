import { DeviceError, present } from "#events";
import { type Fields, fields, link, pathOf } from "../../fields.ts";
import type { FirmwareTask, TaskQuery, TaskRef } from "../../firmware/port.ts";
import { isRefusal } from "../client.ts";
import { maxMembers, pagesOf } from "../collection.ts";
import { idOf } from "../paths.ts";
import { type Reply, statusOfError } from "../reply.ts";
import { createResources } from "../resources.ts";
import { type Reading, readIfThere } from "./context.ts";
import { jobPathOf, listTasks, type TaskSource, withJob } from "./task-list.ts";
import { hasState, isUnfinished, serviceTaskId, taskOf } from "./task-state.ts";

/** Reads every task and job. Throws if one cannot be read. */
export async function readTasks(reading: Reading): Promise<FirmwareTask[]> {
  const source: TaskSource = {
    isQuick: false,
    one: (path) => readIfThere(reading, path),
    members: (collection) => readMembers(reading, collection),
    inventory: createResources(reading.client, reading.service.expand, reading.signal),
    newest: (paths) => paths,
  };
  return (await listTasks(source, reading.service, reading.system)).tasks;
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
  // An abandoned task says as little about its flash as one that the BMC has forgotten.
  candidates = candidates.filter(({ isAbandoned }) => !isAbandoned);
  const flashing = candidates.filter((one) => !isFirstTask(one));
  if (flashing.length === 0) return candidates[0] && { ...candidates[0], state: "running" };
  return precedence.flatMap((state) => flashing.filter((one) => one.state === state))[0];
}

/** A task that is in no collection, or whose wording does not say what it does. */
async function readUnlisted(reading: Reading, task: TaskRef, kind: FirmwareTask["kind"]): Promise<FirmwareTask | undefined> {
  const own = await readIfThere(reading, task.path);
  const body = withJob(own, await readIfThere(reading, jobPathOf(own)));
  const found = body && hasState(body) ? taskOf(body, kind, reading.service.quirks) : undefined;
  return found && isSameTask(task, found) ? found : undefined;
}
