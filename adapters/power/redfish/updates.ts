import { type Fields, link, list, text } from "../fields.ts";
import { type Client, optional } from "./client.ts";
import { listedIn } from "./collection.ts";
import type { Service } from "./discovery.ts";
import { statusOfError } from "./reply.ts";
import type { Quirks } from "./vendors.ts";

/** The firmware updates that a BMC reports, by name. */
export interface Updates {
  readonly running: string | undefined;
  readonly staged: string | undefined;
  /** The state of the update service, for evidence. */
  readonly state: string | undefined;
  /** A resource failed, as it does while the BMC restarts. */
  readonly isIncomplete?: boolean;
}

interface Update {
  readonly name: string;
  readonly phase: "running" | "staged" | undefined;
}

/** By `TaskState`, or by the state in an update queue. A task that is new or being cancelled may write at any moment. */
const phases = new Map<string | undefined, Update["phase"]>([
  ...["New", "Starting", "Running", "Service", "Stopping", "Cancelling", "InProgress"].map((state) => [state, "running"] as const),
  ...["Pending", "Suspended", "Interrupted"].map((state) => [state, "staged"] as const),
]);

/** Ids in DMTF's message registries which say that a task waits for a restart. */
const awaitsRestart = /\.(AwaitToUpdate|AwaitToActivate|ResetRequired|TaskPaused)$/;

/** The statuses of a resource that this BMC never hands out. */
const lasting: readonly unknown[] = [400, 403, 404, 405, 410, 501];

/** Reads the update service, its queue and the tasks. A resource that the BMC lacks or denies reports no update. */
export async function readUpdates(client: Client, service: Service, system: Fields, signal?: AbortSignal): Promise<Updates> {
  let isIncomplete = false;
  const get: Client["get"] = (path, within) =>
    client.get(path, within).catch((error: unknown) => {
      isIncomplete ||= !lasting.includes(statusOfError(error));
      throw error;
    });
  const updates = await findUpdates({ ...client, get }, service, system, signal);
  return { ...updates, isIncomplete };
}

async function findUpdates(client: Client, service: Service, system: Fields, signal?: AbortSignal): Promise<Updates> {
  const { quirks } = service;
  const { updating, updateQueue } = quirks;
  const updates = service.updates === undefined ? {} : await optional(client, service.updates, signal);
  const own = updating && text(updates, ...updating.path);
  const isUpdating = [updates, system].some((resource) => text(resource, "Status", "State") === "Updating");
  const state = own ?? (isUpdating ? "Updating" : undefined);
  if (isUpdating || (own !== undefined && !updating?.idle.includes(own))) return { running: "firmware update", staged: undefined, state };

  const taskList = service.tasks && link(await optional(client, service.tasks, signal), "Tasks");
  const tasks = await readMembers(client, service, taskList, signal);
  const queue = await readMembers(client, service, updateQueue && link(updates, ...updateQueue), signal);
  const found: Update[] = [
    ...tasks.filter(isUpdateTask).map((task) => ({ name: nameOf(task), phase: phaseOf(task, quirks) })),
    ...queue
      .filter((entry) => text(entry, "Command") === "ApplyUpdate")
      .map((entry) => ({ name: nameOf(entry), phase: phases.get(text(entry, "State")) })),
  ];
  const first = (phase: Update["phase"]): string | undefined => found.find((update) => update.phase === phase)?.name;
  return { running: first("running"), staged: first("staged"), state };
}

/** A power cut waits for these requests. So of members that are only linked, only those at the ends are read, where the newest are. */
async function readMembers(client: Client, { expand }: Service, path: string | undefined, signal?: AbortSignal): Promise<unknown[]> {
  if (!path) return [];
  const members = await listedIn(client, expand ? `${path}?${expand}` : path, signal);
  const hasState = (member: unknown): boolean => (text(member, "TaskState") ?? text(member, "State")) !== undefined;
  const found = members.filter(hasState);
  const linked = members.flatMap((member) => (hasState(member) ? [] : (link(member) ?? [])));
  for (const member of new Set([...linked.slice(0, 2), ...linked.slice(-8)])) found.push(await optional(client, member, signal));
  return found;
}

const nameOf = (task: unknown): string => text(task, "Name")?.slice(0, 100) ?? "firmware update";

/** Redfish gives tasks no type, so their wording is all there is. */
function isUpdateTask(task: unknown): boolean {
  const messages = list(task, "Messages").flatMap((message) => [text(message, "Message"), text(message, "MessageId")]);
  return [text(task, "Name"), text(task, "Payload", "TargetUri"), ...messages].some((words) =>
    /updat(e|ing)|firmware|flash|(bios|bmc) verify/i.test(words ?? ""),
  );
}

function phaseOf(task: unknown, { job }: Quirks): Update["phase"] {
  const state = text(task, "TaskState");
  const phase = phases.get(state);
  if (phase === undefined) return undefined;
  const jobState = job && text(task, ...job.path);
  if (job && jobState !== undefined) return job.staged.includes(jobState) ? "staged" : "running";
  // A running task may say this about one component while it writes the next.
  const isWaiting = state !== "Running" && awaitsRestart.test(text(list(task, "Messages").at(-1), "MessageId") ?? "");
  return isWaiting ? "staged" : phase;
}
