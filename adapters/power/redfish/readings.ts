import { at, type Fields, link, text, timeOf } from "../fields.ts";
import type { Activity, PowerStatus } from "../port.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { optional } from "./optional.ts";
import { type Progress, stageOf } from "./progress.ts";
import { readUpdates } from "./updates.ts";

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

/** The processors of the system that are GPUs, if they have a uuid and a serial (DMTF's schema Processor). */
export async function readGpus(client: Client, system: Fields, signal?: AbortSignal): Promise<{ uuid: string; serial: string }[]> {
  const gpus = [];
  for (const path of (await optional(client, signal).members(link(system, "Processors"))).slice(0, 32)) {
    const processor = await optional(client, signal).one(path);
    const [uuid, serial = ""] = [text(processor, "UUID"), text(processor, "SerialNumber")];
    if (text(processor, "ProcessorType") === "GPU" && uuid && /^\w{4,40}$/.test(serial)) gpus.push({ uuid, serial });
  }
  return gpus;
}

/** The boot progress of the system, and the firmware updates that are running or staged. */
export async function readActivity(
  client: Client,
  { service, system }: { readonly service: Service; readonly system: Fields },
  progress: Progress,
  signal?: AbortSignal,
): Promise<Activity> {
  const { manager, quirks } = service;
  const bmcTime = async () => timeOf(await optional(client, signal, { skipBusy: true }).one(manager), "DateTime");
  const booting = await progress.isBooting(system, quirks, bmcTime);

  const { isIncomplete, running, staged, state } = await readUpdates(client, service, system, signal);
  const raw = [stageOf(system, quirks).raw ?? "no boot progress", state, running, staged && `staged: ${staged}`];
  return {
    firmwareUpdate: running !== undefined,
    ...(running !== undefined && { update: running }),
    ...(staged !== undefined && { stagedUpdate: staged }),
    ...(isIncomplete && { updatesUnknown: true }),
    ...(booting === undefined ? {} : { booting }),
    raw: raw.filter((part) => part !== undefined).join("; "),
  };
}
