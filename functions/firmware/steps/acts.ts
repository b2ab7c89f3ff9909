import type { BiosSettings, Firmware, TaskQuery, TaskReceipt, TaskRef, UploadProgress } from "#adapters/power/firmware/port.ts";
import {
  type Act,
  DeviceError,
  explain,
  GateClosedError,
  isMissedReading,
  type Observation,
  type Permit,
  RefusedError,
  UnsupportedError,
} from "#events";
import type { Update } from "../../shared/rules/firmware/change.ts";
import { settingDifferences } from "../../shared/rules/firmware/declared.ts";

/** A request to a BMC, and how to find its task. */
export interface BmcRequest {
  readonly machine: string;
  readonly firmware: Firmware;
  readonly kind: TaskQuery["kind"];
  readonly before: readonly TaskRef[];
  /** Set when the BMC has answered. A crash loses the receipt, and the task is then found by comparing the BMC's tasks with `before`. */
  receipt?: TaskReceipt;
}

export const queryOf = ({ before, kind, receipt }: BmcRequest): TaskQuery => ({ kind, before, task: receipt?.task });

/** Turns a rejection by the BMC or the port into a refusal, so that the request is not sent again. */
function refuseIfRejected(error: unknown): never {
  const isRejected = error instanceof DeviceError && error.effect === "none" && !isMissedReading(error);
  if (error instanceof GateClosedError || !(isRejected || error instanceof UnsupportedError)) throw error;
  throw new RefusedError(explain(error), { cause: error });
}

/** The minutes that an upload may take: five, plus the time to transfer the image at 2 Mbit/s, and at most 45. */
const uploadMinutes = (bytes: number): number => Math.min(45, 5 + Math.ceil(bytes / 15_000_000));

function progressReporter({ name, to }: Update, permit: Permit): (progress: UploadProgress) => void {
  let shown: number | undefined;
  return ({ sentBytes, totalBytes }) => {
    const percent = 5 * Math.floor((20 * sentBytes) / totalBytes);
    if (percent !== shown) permit.showProgress?.(`uploading ${name} ${to}: ${percent}% of ${Math.ceil(totalBytes / 1e6)} MB`);
    shown = percent;
  };
}

/**
 * Uploads an image to the BMC. No observation can prove that the image did not arrive, so it is never sent again unless the operator
 * decides so.
 */
export function upload(update: Update, request: BmcRequest): Act {
  const { from, image, name, to } = update;
  const { firmware, machine } = request;
  const minutes = uploadMinutes(update.bytes);
  let running: string | undefined;
  const byVersion = async (signal: AbortSignal): Promise<Observation> => {
    running = (await firmware.running(signal))[image.component];
    if (running === undefined) return { is: "cannot-tell", seen: `the ${name} version is not reported` };
    return { is: running === to ? "done" : "not-done", seen: `${name} ${running}` };
  };
  return {
    machine,
    verb: "flash",
    before: byVersion,
    async observe(signal) {
      if (request.receipt) return { is: "done", seen: `the BMC has the image: ${request.receipt.answer}` };
      const task = await firmware.findTask(queryOf(request), signal);
      if (task) return { is: "done", seen: `task ${task.id}: ${task.raw}` };
      const now = await byVersion(signal);
      return now.is === "done" ? now : { is: "cannot-tell", seen: `${now.seen}, and the BMC shows no task for the image` };
    },
    async perform(permit) {
      if (running !== from)
        throw new RefusedError(`${machine} now runs ${name} ${running}, but the update from ${from} was approved`, {
          hint: `To plan again: lightsout firmware ${machine}`,
        });
      request.receipt = await firmware.update(permit, image, progressReporter(update, permit)).catch(refuseIfRejected);
      return request.receipt.answer;
    },
    timeout: `${minutes}m`,
    settle: `${minutes + 5}m`,
    every: "10s",
    undo: `lightsout why ${machine}`,
  };
}

/** Stages BIOS settings for the next start. */
export function stageSettings(settings: BiosSettings, request: BmcRequest): Act {
  const { firmware, machine } = request;
  return {
    machine,
    verb: "set-bios",
    // Always call the port, even if the values are already pending: they may lack the job that applies them, and only the port can tell.
    before: async () => ({ is: "not-done", seen: "the settings differ" }),
    async observe(signal) {
      if (request.receipt) return { is: "done", seen: `the BMC has the settings: ${request.receipt.answer}` };
      const { attributes, pending } = await firmware.bios(signal);
      const isStaged = settingDifferences(settings, { ...attributes, ...pending }).length === 0;
      return isStaged ? { is: "done", seen: "the settings are staged" } : { is: "not-done", seen: "the settings are not staged" };
    },
    async perform(permit) {
      request.receipt = await firmware.setBios(permit, settings).catch(refuseIfRejected);
      return request.receipt.answer;
    },
    timeout: "2m",
    settle: "3m",
    every: "10s",
    undo: `lightsout why ${machine}`,
  };
}
