import { type Fields, link, list, text } from "../fields.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { type OptionalReads, optional } from "./optional.ts";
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
export const awaitsRestart = /\.(AwaitToUpdate|AwaitToActivate|ResetRequired|TaskPaused)$/;

/** Reads the update service, its queue and the tasks. A resource that the BMC lacks or denies reports no update. */
export async function readUpdates(client: Client, service: Service, system: Fields, signal?: AbortSignal): Promise<Updates> {
  const read = optional(client, signal);
  const updates = await findUpdates(read, service, system);
  return { ...updates, isIncomplete: read.isIncomplete() };
}

async function findUpdates(read: OptionalReads, service: Service, system: Fields): Promise<Updates> {
  const { quirks } = service;
  const { updating, updateQueue } = quirks;
  const updates = await read.one(service.updates);
  const own = updating && text(updates, ...updating.path);
  const isUpdating = [updates, system].some((resource) => text(resource, "Status", "State") === "Updating");
  const state = own ?? (isUpdating ? "Updating" : undefined);
  if (isUpdating || (own !== undefined && !updating?.idle.includes(own))) return { running: "firmware update", staged: undefined, state };

  const taskList = link(await read.one(service.tasks), "Tasks");
  const tasks = await readMembers(read, service, taskList);
  const queue = await readMembers(read, service, updateQueue && link(updates, ...updateQueue));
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
async function readMembers(read: OptionalReads, { expand }: Service, path: string | undefined): Promise<unknown[]> {
  if (!path) return [];
  const { members } = await read.listed(expand ? `${path}?${expand}` : path);
  const hasState = (member: unknown): boolean => (text(member, "TaskState") ?? text(member, "State")) !== undefined;
  const found = members.filter(hasState);
  const linked = members.flatMap((member) => (hasState(member) ? [] : (link(member) ?? [])));
  for (const member of new Set([...linked.slice(0, 2), ...linked.slice(-8)])) found.push(await read.one(member));
  return found;
}

const nameOf = (task: unknown): string => text(task, "Name")?.slice(0, 100) ?? "firmware update";

/** Redfish gives tasks no type, so their wording is all there is. */
export function isUpdateTask(task: unknown): boolean {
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
