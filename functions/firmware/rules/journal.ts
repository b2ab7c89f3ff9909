import { type ActVerb, type Entry, lastAct } from "#events";

/** Acts that give the BMC an image or BIOS settings. */
export const changesFirmware = (verb: ActVerb): boolean => verb === "flash" || verb === "set-bios";

/** The step that reads back what such an act has changed. */
export const verifyStep = (act: string): string => `${act}: verify`;

/** Whether the run has sent an image or settings, and has not yet read the result back. */
export function isApplyingFirmware(entries: readonly Entry[]): boolean {
  const act = lastAct(entries, changesFirmware);
  return act !== undefined && !entries.some((entry) => entry.is === "done" && entry.step === verifyStep(act.step));
}
