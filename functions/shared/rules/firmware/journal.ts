import { type ActVerb, type Entry, hasActed, isObject, lastAct } from "#events";
import { type FirmwareChange, flashName } from "./change.ts";

/** The step whose result is the approved change. */
export const changeStep = "validate the approved change";

/** Whether an action sends an image or BIOS settings to the BMC. */
export const changesFirmware = (verb: ActVerb): boolean => verb === "flash" || verb === "set-bios";

/** The name of the step that verifies the result of such an action. */
export const verifyStep = (act: string): string => `${act}: verify`;

/** Whether the run has sent an image or settings, and has not yet read the result back. */
export function isApplyingFirmware(entries: readonly Entry[]): boolean {
  const act = lastAct(entries, changesFirmware);
  return act !== undefined && !entries.some((entry) => entry.is === "done" && entry.step === verifyStep(act.step));
}

/** The name of the update that a run has left for the machine's next boot, if any. The BMC may not show it. */
export function leftForNextBoot(entries: readonly Entry[]): string | undefined {
  const act = lastAct(entries, changesFirmware);
  if (!act || !isApplyingFirmware(entries)) return undefined;
  const since = entries.slice(entries.indexOf(act));
  const hasFailed = since.some((entry) => entry.is === "done" && isObject(entry.result) && "failure" in entry.result);
  if (hasFailed || hasActed(since, "power-on")) return undefined;
  const validated = entries.findLast((entry) => entry.is === "done" && entry.step === changeStep);
  const change = (validated?.is === "done" ? validated.result : null) as FirmwareChange | null;
  const activation = change?.updates.find((update) => flashName(update) === act.step)?.activation ?? "host-restart";
  return activation === "host-restart" ? act.step : undefined;
}
