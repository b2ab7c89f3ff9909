import { at, type Fields, link, links, list, numeric, text, timeOf } from "../fields.ts";
import type { Activity, PowerStatus } from "../port.ts";
import { type Client, doWithout, optional } from "./client.ts";
import { listedIn, optionalMembers } from "./collection.ts";
import type { Service } from "./discovery.ts";
import { type Progress, stageOf } from "./progress.ts";

/** Only `On` and `Off` are states. Transitional, unfamiliar and missing values are `unknown`. */
export function statusOf(system: Fields): PowerStatus {
  const raw = text(system, "PowerState");
  return {
    state: raw === "On" ? "on" : raw === "Off" ? "off" : "unknown",
    raw: raw ?? rawOf(at(system, "PowerState")),
  };
}

/** A power state that is not text, for evidence. Lists and objects are not printed, because they can have any size and depth. */
const rawOf = (state: unknown): string =>
  typeof state === "object" && state !== null ? "no text" : JSON.stringify(state ?? null).slice(0, 40);

/**
 * A value that changes when the host was reset. `LastBootTimeSeconds` is used only while the operating system runs: until then, the boot
 * after an earlier reset can still change it.
 */
export function resetProof(service: Service, system: Fields): string | undefined {
  if (service.proof === "LastResetTime") return text(system, "LastResetTime");
  if (service.proof !== "LastBootTimeSeconds") return undefined;
  const seconds = numeric(system, "BootProgress", "LastBootTimeSeconds");
  return seconds !== undefined && text(system, "BootProgress", "LastState") === "OSRunning" ? `boot took ${seconds} s` : undefined;
}

/** The processors of the system that are GPUs, if they have a uuid and a serial (DMTF's schema Processor). */
export async function readGpus(client: Client, system: Fields, signal?: AbortSignal): Promise<{ uuid: string; serial: string }[]> {
  const gpus = [];
  for (const path of (await optionalMembers(client, link(system, "Processors"), signal)).slice(0, 32)) {
    const processor = await optional(client, path, signal);
    const [uuid, serial = ""] = [text(processor, "UUID"), text(processor, "SerialNumber")];
    if (text(processor, "ProcessorType") === "GPU" && uuid && /^\w{4,40}$/.test(serial)) gpus.push({ uuid, serial });
  }
  return gpus;
}

/** The boot progress of the system, and whether the BMC or one of its tasks reports a running update. */
export async function readActivity(
  client: Client,
  { service, system }: { readonly service: Service; readonly system: Fields },
  progress: Progress,
  signal?: AbortSignal,
): Promise<Activity> {
  const { manager, quirks } = service;
  const { updating } = quirks;
  const bmcTime = async () =>
    manager === undefined ? undefined : timeOf(await optional(client, manager, signal).catch(doWithout), "DateTime");
  const booting = await progress.isBooting(system, quirks, bmcTime);

  const updates = service.updates === undefined ? {} : await optional(client, service.updates, signal);
  const own = updating ? text(updates, ...updating.path) : undefined;
  const states = [text(updates, "Status", "State"), text(system, "Status", "State")];
  const busy = states.includes("Updating") || (own !== undefined && !updating?.idle.includes(own));
  const task = busy ? undefined : await runningUpdate(client, service, signal);
  const raw = [stageOf(system, quirks).raw ?? "no boot progress", own ?? states.find((state) => state === "Updating"), task];
  return {
    firmwareUpdate: busy || task !== undefined,
    ...(booting === undefined ? {} : { booting }),
    raw: raw.filter((part) => part !== undefined).join("; "),
  };
}

/** The name of a running task that concerns firmware. If the BMC lists tasks as links only, the last eight are read. */
async function runningUpdate(client: Client, service: Service, signal?: AbortSignal): Promise<string | undefined> {
  if (service.tasks === undefined) return undefined;
  const collection = link(await optional(client, service.tasks, signal), "Tasks");
  if (collection === undefined) return undefined;
  const members = await listedIn(client, service.expand ? `${collection}?${service.expand}` : collection, signal);
  const tasks: unknown[] = members.filter((member) => text(member, "TaskState") !== undefined);
  if (tasks.length < members.length) {
    for (const path of links({ members }, "members").slice(-8)) tasks.push(await optional(client, path, signal));
  }
  for (const task of tasks) {
    const running = ["New", "Starting", "Running", "Pending", "Service"].includes(text(task, "TaskState") ?? "");
    const words = [text(task, "Name"), text(task, "Payload", "TargetUri"), ...list(task, "Messages").map((note) => text(note, "Message"))];
    if (running && words.some((word) => /update|firmware/i.test(word ?? ""))) return text(task, "Name") ?? "update task";
  }
  return undefined;
}
