import { type Fields, link, list, pathOf, text, texts } from "../../fields.ts";
import type { FirmwareTask } from "../../firmware/port.ts";
import type { Service } from "../discovery.ts";
import type { Resources } from "../resources.ts";
import { withInventory } from "./cancelled.ts";
import { kindOf, serviceStateOf, serviceTaskOf, taskOf } from "./task-state.ts";

/** How thoroughly a BMC's tasks are read. */
export interface TaskSource {
  /** A power cut waits for the reading, so it skips resources that cannot change the answer. */
  readonly isQuick: boolean;
  /** An empty object if the resource is missing. */
  one(path: string | undefined): Promise<Fields>;
  members(collection: string): Promise<readonly Fields[]>;
  /** Reads the firmware inventory, which is always read whole. */
  readonly inventory: Resources;
  /** Selects the resources that are worth a request each. */
  newest(paths: readonly string[]): readonly string[];
}

/** The one reader of a BMC's updates and BIOS jobs, for the guard `firmware` and for Lightsout's own updates. */
export async function listTasks(
  source: TaskSource,
  service: Service,
  system: Fields,
): Promise<{ readonly state: string | undefined; readonly tasks: FirmwareTask[] }> {
  const updates = await source.one(service.updates);
  const state = serviceStateOf(updates, system, service.quirks);
  const ofService = serviceTaskOf(state, updates, service.quirks);
  // A BMC that flashes may be too busy for more requests.
  if (source.isQuick && ofService?.state === "running") return { state, tasks: [ofService] };

  const found = new Map<string | Fields, FirmwareTask>();
  for (const body of await readBodies(source, service, updates)) {
    const kind = kindOf(body, service.quirks);
    let task = kind && taskOf(body, kind, service.quirks);
    if (task?.kind === "update" && service.isOpenBmc && text(body, "TaskState") === "Cancelled")
      task = await withInventory(task, updates, source.inventory);
    // A job replaces its task, but hides no failure. Tasks without an id replace none.
    if (task && found.get(task.id)?.state !== "failed") found.set(task.id || body, task);
  }
  return { state, tasks: [...found.values(), ...(ofService ? [ofService] : [])] };
}

async function readBodies(source: TaskSource, service: Service, updates: Fields): Promise<Fields[]> {
  const { firmware, updateQueue, usesJobService } = service.quirks;
  const membersOf = async (owner: Fields, ...path: readonly string[]): Promise<readonly Fields[]> => {
    const collection = link(owner, ...path);
    return collection === undefined ? [] : source.members(collection);
  };
  const tasks = await membersOf(await source.one(service.tasks), "Tasks");
  const queue = updateQueue ? await membersOf(updates, ...updateQueue) : [];
  // These jobs differ from their tasks only after they have ended.
  const ofManager = firmware?.jobs && !source.isQuick ? await membersOf(await source.one(service.manager), ...firmware.jobs) : [];
  // A client may delete its task while the job runs.
  const listed = usesJobService ? await membersOf(await source.one(service.jobs), "Jobs") : [];

  const jobs = new Map(listed.map((job) => [link(job), job]));
  const followed = tasks.flatMap((task) => jobPathOf(task) ?? []);
  for (const path of source.newest(followed.filter((one) => !jobs.has(one)))) jobs.set(path, await source.one(path));
  const withoutTask = listed.filter((job) => !followed.includes(link(job) ?? ""));
  const current = tasks.map((task) => withJob(task, jobs.get(jobPathOf(task)))).filter((task) => task !== undefined);
  return [...current, ...queue, ...ofManager, ...withoutTask];
}

/** A task may end by handing its work to a job (DMTF's Update registry). */
export function jobPathOf(task: Fields): string | undefined {
  const handover = list(task, "Messages").find((message) => text(message, "MessageId")?.endsWith(".OperationTransitionedToJob"));
  return pathOf(texts(handover, "MessageArgs")[0]);
}

/** The task with the state of its job, if it has one. `undefined` if that job is gone: the task's own end says nothing about the flash. */
export function withJob(task: Fields, job: Fields = {}): Fields | undefined {
  if (jobPathOf(task) === undefined) return task;
  const { JobState, JobStatus, Messages, Name = task.Name, PercentComplete } = job;
  if (JobState === undefined) return text(task, "TaskState") === "Completed" ? undefined : task;
  return { ...task, JobType: "FirmwareUpdate", JobState, TaskStatus: JobStatus, Messages, Name, PercentComplete };
}
