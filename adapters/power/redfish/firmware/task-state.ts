import { excerpt, isObject, present } from "#events";
import { type Fields, fields, link, list, numeric, text } from "../../fields.ts";
import type { FirmwareTask } from "../../firmware/port.ts";
import { idOf } from "../paths.ts";
import type { Quirks } from "../vendors.ts";

type State = FirmwareTask["state"];

/** The states of tasks, jobs and queued updates. Every other state counts as running, because a restart during a flash can ruin a board. */
const states = new Map<string | undefined, State>([
  ...["Completed", "Complete"].map((name) => [name, "done"] as const),
  ...["Exception", "Killed", "Cancelled", "Canceled", "Expired"].map((name) => [name, "failed"] as const),
  ...["Error", "Failed", "CompletedWithErrors", "RebootFailed"].map((name) => [name, "failed"] as const),
  ...["Scheduled", "RebootPending", "PendingActivation"].map((name) => [name, "staged"] as const),
]);

/** Nothing is written in these states, but that may begin without a restart. */
const queued: readonly (string | undefined)[] = [undefined, "Pending", "Suspended", "Interrupted", "Downloaded"];

/** Ids in DMTF's message registries which say that a task waits for a restart. */
const awaitsRestart = /\.(AwaitToUpdate|AwaitToActivate|ResetRequired|TaskPaused)$/;

export const updateWords = /updat(e|ing)|firmware|flash|(bios|bmc) verify/i;

/** Redfish gives tasks no type, so their wording is all there is. */
function isUpdateTask(task: Fields): boolean {
  const messages = list(task, "Messages").flatMap((message) => [text(message, "Message"), text(message, "MessageId")]);
  return [text(task, "Name"), text(task, "Payload", "TargetUri"), ...messages].some((words) => updateWords.test(words ?? ""));
}

export const hasState = (body: unknown): boolean => ["TaskState", "JobState", "State"].some((name) => text(body, name) !== undefined);

export const isUnfinished = ({ state }: FirmwareTask): boolean => state === "running" || state === "staged";

/** The job itself, or the copy of it in a task. */
const jobOf = (body: Fields, { job }: Quirks): Fields =>
  job && text(body, ...job.path) !== undefined ? fields(body, ...job.path.slice(0, -1)) : body;

/** `undefined` for a task that is about something else. */
export function kindOf(body: Fields, quirks: Quirks): FirmwareTask["kind"] | undefined {
  const type = text(jobOf(body, quirks), "JobType") ?? "";
  const isAboutSettings =
    type === "BIOSConfiguration" ||
    /^Config(ure: |BIOS:)/.test(text(body, "Name") ?? "") ||
    /\/Bios\/(Settings|SD|Pending)/i.test(text(body, "Payload", "TargetUri") ?? "");
  if (isAboutSettings) return "settings";
  const command = text(body, "Command");
  const isUpdate = command === undefined ? type.startsWith("Firmware") || isUpdateTask(body) : command === "ApplyUpdate";
  return isUpdate ? "update" : undefined;
}

/** Converts a task, a job or an entry of an update queue. */
export function taskOf(body: Fields, kind: FirmwareTask["kind"], quirks: Quirks): FirmwareTask {
  const job = jobOf(body, quirks);
  const word = text(job, "JobState") ?? text(body, "TaskState") ?? text(body, "State");
  const message = list(job, "Messages").at(-1) ?? job;
  const messageId = text(message, "MessageId") ?? "";

  let state: State = states.get(word) ?? "running";
  // A running task may say this about one component while it writes the next.
  const isWaiting = text(body, "State") === "Pending" || (word !== "Running" && awaitsRestart.test(messageId));
  if (state === "running" && isWaiting) state = "staged";
  if (state === "done" && (text(body, "TaskStatus") ?? text(body, "JobStatus")) === "Critical") state = "failed";
  if (state === "staged" && quirks.firmware?.stuckJob?.test(messageId)) state = "failed";

  // The id of a job is never used again, and its start time changes when it runs.
  const startedAt = quirks.firmware?.jobs ? undefined : text(body, "StartTime");
  return {
    id: text(body, "Id") ?? idOf(link(body) ?? ""),
    kind,
    name: text(body, "Name")?.slice(0, 100) ?? (kind === "update" ? "firmware update" : "unnamed task"),
    state,
    ...(state === "running" && queued.includes(word) && { isQueued: true }),
    raw: rawOf(word, text(message, "Message") ?? messageId),
    ...present({ startedAt, percent: numeric(job, "PercentComplete") }),
  };
}

/** BMCs repeat the URL of an image in their messages. */
export const withoutSecret = (words: string): string => words.replace(/\/[0-9a-f]{32}\//g, "/***/");

const rawOf = (word = "no state", message = ""): string => excerpt(withoutSecret(message === "" ? word : `${word}: ${message}`), 300);

/** The start of the id of a task that stands for the state of the UpdateService. */
export const serviceTaskId = "update-service";

/** How many levels below `Oem` a status is looked for. The deepest known one is at the third. */
const maxDepth = 8;

/** Every `UpdateStatus` in a value. Each product with AMI's firmware has it in another place, and not all of them name AMI. */
function updateStatusesIn(value: unknown, depth = maxDepth): string[] {
  if (depth === 0 || !(isObject(value) || Array.isArray(value))) return [];
  return [text(value, "UpdateStatus") ?? [], ...Object.values(value).map((inner) => updateStatusesIn(inner, depth - 1))].flat();
}

/** What the UpdateService says that it is doing. */
export function serviceStateOf(updates: Fields, system: Fields, { updating }: Quirks): string | undefined {
  const said = [(updating && text(updates, ...updating)) ?? [], updateStatusesIn(fields(updates, "Oem"))].flat();
  const own = said.find((words) => stateOfService(words) === "running") ?? said[0];
  const isUpdating = [updates, system].some((resource) => text(resource, "Status", "State") === "Updating");
  return isUpdating && stateOfService(own) !== "running" ? "Updating" : own;
}

/** AMI writes sentences, such as "Failed when Preparing Flash Device Area." An unfamiliar one counts as running. */
function stateOfService(words: string | undefined): State | undefined {
  if (words === undefined || /^(idle|none|ready)\b/i.test(words)) return undefined;
  if (/fail|error|abort|cancel/i.test(words)) return "failed";
  return /^(complete|success|done\b)/i.test(words) ? "done" : "running";
}

/** iLO and AMI have a state in place of a task. It rests at the result of the last update, so each state counts as another task. */
export function serviceTaskOf(words: string | undefined, updates: Fields, { updating = [] }: Quirks): FirmwareTask | undefined {
  const state = stateOfService(words);
  if (state === undefined) return undefined;
  const details = fields(updates, ...updating.slice(0, -1));
  return {
    id: `${serviceTaskId}/${state}`,
    kind: "update",
    name: "firmware update",
    state,
    raw: rawOf(words, text(details, "Result", "MessageId")),
    ...present({ percent: numeric(details, "FlashProgressPercent") }),
  };
}
