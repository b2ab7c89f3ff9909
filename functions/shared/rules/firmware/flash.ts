import type { NodeView } from "#adapters/cluster/port.ts";
import type { Activity } from "#adapters/power/port.ts";
import { minuteMs } from "#events";

/** A period in which a machine must keep its power. */
export interface Flash {
  /** The name of the update. The operator must repeat this name to override the guard. */
  readonly name: string;
  /** Wall clock milliseconds. */
  readonly since: number;
  /** The run that started the flash. Absent if Lightsout only observed the flash. */
  readonly run?: string;
  /** The run has asked the operator whether the flash has ended, so the flash does not expire while the run is open. */
  readonly isAsked?: true;
}

/** The unfinished firmware updates of one machine. */
export interface FlashRecord {
  readonly machine: string;
  readonly running?: Flash | undefined;
  /** The name of an update that waits for the next boot. A staged update blocks no action. */
  readonly staged?: string | undefined;
  /** An update that one of Lightsout's runs sent and did not apply, and the boot id at the end of that run. */
  readonly abandoned?: { readonly name: string; readonly bootId?: string } | undefined;
  /** The boot that applies a staged update, with the action that started the boot and the previous boot ID. */
  readonly boot?: (Flash & { readonly step?: string; readonly bootId?: string }) | undefined;
}

/** The longest time that a flash may take. OpenStack Ironic uses the same limit. */
export const longestFlashMs = 120 * minuteMs;
/** How long a boot is protected while the BMC shows neither a flash nor POST. Firmware can flash without telling the BMC. */
const bootMs = 30 * minuteMs;
/** How long a boot is protected once the BMC reports that the staged update is gone and POST is over. */
const osStartMs = 10 * minuteMs;
/** A Node can still be Ready this long after its reboot was requested. */
const staleNodeMs = 3 * minuteMs;

/** Updates the record from a reading of the BMC. A flash never ends by time alone, so it stays unfinished while the BMC does not answer. */
export function afterReading(record: FlashRecord, activity: Activity, now: number): FlashRecord {
  const isUncertain = activity.updatesUnknown === true;
  const running = runningAfter(record, activity, now);
  const staged = activity.stagedUpdate ?? (isUncertain ? record.staged : undefined);
  const applied = staged ?? record.staged;
  const isApplying = activity.booting || (activity.firmwareUpdate && staged === undefined);
  let { boot } = record;
  if (!boot) boot = applied !== undefined && isApplying ? { name: applied, since: now } : undefined;
  // The firmware restarts the machine after the flash, so restart the timer that protects the boot.
  else if (record.running && !running) boot = { ...boot, since: now };
  else if (!running && !activity.booting && !isUncertain) {
    const isApplied = activity.booting === false && staged === undefined;
    if (now - boot.since >= (isApplied ? osStartMs : bootMs)) boot = undefined;
  }
  // The job was applied or deleted.
  const isGone = record.staged !== undefined && staged === undefined && !activity.firmwareUpdate;
  return { machine: record.machine, running, staged, boot, abandoned: isGone ? undefined : record.abandoned };
}

function runningAfter({ running }: FlashRecord, activity: Activity, now: number): Flash | undefined {
  // A BMC shows no task during an upload, and forgets its tasks when it restarts. So a flash that Lightsout started lasts until its run
  // finishes it, or until `longestFlashMs` has passed.
  if (running?.run !== undefined && (running.isAsked || now - running.since < longestFlashMs)) return running;
  if (activity.firmwareUpdate) return { name: activity.update ?? "firmware update", since: running?.since ?? now };
  return activity.updatesUnknown ? running : undefined;
}

/** Clears `boot` and `abandoned` from the record if the kubelet shows that the boot is over. */
export function afterNode(record: FlashRecord, node: NodeView | undefined, now: number): FlashRecord {
  if (node?.ready !== "true" && node?.ready !== "false") return record;
  const { abandoned, boot, running, staged } = record;
  const hasBootedSince = (bootId: string | undefined): boolean => bootId !== undefined && node.bootID !== bootId;
  const isOver = boot !== undefined && (hasBootedSince(boot.bootId) || now - boot.since >= staleNodeMs);
  // A kexec, or a boot before the image was written, changes the boot id and applies nothing.
  const isPending = staged !== undefined || running !== undefined;
  const isApplied = !isPending && (hasBootedSince(abandoned?.bootId) || (isOver && abandoned?.bootId === undefined));
  return { ...record, boot: isOver ? undefined : boot, abandoned: isApplied ? undefined : abandoned };
}

/** The flash that a power cut would interrupt. */
export const flashOf = ({ boot, running }: FlashRecord): Flash | undefined => running ?? boot;

/** Describes the flash of a record that has one. */
export const flashText = ({ boot, running }: FlashRecord): string =>
  running ? `the firmware flash "${running.name}" has not finished` : `the machine is booting to apply "${boot?.name}"`;
