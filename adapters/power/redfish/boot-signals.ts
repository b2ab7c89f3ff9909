import { present, UnsupportedError } from "#events";
import { type Fields, numeric, text, timeOf } from "../fields.ts";
import type { BootSignals, LogEntry } from "../port.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { readLog } from "./log.ts";
import { optional } from "./optional.ts";
import { stageOf } from "./progress.ts";

/** Stages that a BMC reports when it does not know, as after its own restart. */
const unknownStages = ["None", "Null", "Unknown", "SystemPowerOff_StateUnknown"];

/** Such as "System CPU Resetting" (iDRAC), "Server reset" (iLO), and IPMI's "System Boot Initiated". */
const bootWords = /\b(system|server|host)( cpu)?( is| was| has been)? ?(reset|restart|reboot|boot)|by (power up|(hard|warm) reset)/i;

const isBootEntry = ({ message }: LogEntry): boolean => bootWords.test(message) && !/request|graceful|order|operating/i.test(message);

/** Reads the values that may change when the host restarts. */
export async function readBootSignals(
  client: Client,
  about: { readonly machine: string; readonly service: Service; readonly system: Fields; readonly withLog: boolean },
  signal?: AbortSignal,
): Promise<BootSignals> {
  const { machine, service, system, withLog } = about;
  const manager = await optional(client, signal).one(service.manager);
  const firmware = [text(system, "BiosVersion"), text(manager, "FirmwareVersion")].join(", ");
  const { raw, phase } = stageOf(system, service.quirks);
  // Somebody works in the firmware's menu, so the machine neither hangs nor restarts.
  if (phase === "setup") return { values: {}, firmware };
  const { bootCounter } = service.quirks;
  const stage = [raw, text(system, "BootProgress", "OemLastState"), text(system, "BootProgress", "LastStateTime")];
  const values = present({
    counter: bootCounter && numeric(system, ...bootCounter)?.toString(),
    stage: raw === undefined || unknownStages.includes(raw) ? undefined : stage.join(" ").trim(),
    "reset-time": text(system, "LastResetTime"),
    log: withLog ? await lastBootEntry(machine, client, service, signal) : undefined,
  });
  return { values, firmware, ...present({ bmcStartedAt: timeOf(manager, "LastResetTime") }) };
}

async function lastBootEntry(machine: string, client: Client, service: Service, signal?: AbortSignal): Promise<string | undefined> {
  try {
    const last = (await readLog(machine, client, service, 16, signal, isBootEntry)).at(-1);
    // Without dates, the entries of two boots look the same.
    return last?.at && `${last.at} ${last.message}`;
  } catch (error) {
    if (error instanceof UnsupportedError) return undefined;
    throw error;
  }
}
