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
  readonly boot?: FlashingBoot | undefined;
  /** The last state of a machine with a pending update. A change shows a start that Lightsout did not cause. */
  readonly host?: HostState | undefined;
}

interface FlashingBoot extends Flash {
  readonly step?: string;
  readonly bootId?: string;
  /** Nothing proves a start. The machine fell silent, and its BMC shows too little to tell a hang from a flash. */
  readonly isPresumed?: true;
}

/** What is read beside the BMC's activity while an update waits for the next boot. */
export interface HostState {
  /** The operating system does not respond, and the BMC does not report Off. */
  readonly isSilent: boolean;
  readonly lastReset?: string;
}

/** The longest time that a flash may take. OpenStack Ironic uses the same limit. */
export const longestFlashMs = 120 * minuteMs;
/** How long a boot is protected while the BMC shows neither a flash nor POST. Firmware can flash without telling the BMC. */
const bootMs = 30 * minuteMs;
/** How long a boot is protected once the BMC reports that the staged update is gone and POST is over. */
const osStartMs = 10 * minuteMs;
/** A Node can still be Ready this long after its reboot was requested. */
const staleNodeMs = 3 * minuteMs;

/** The name of the update that the next boot may apply. */
export const pendingUpdateOf = ({ abandoned, staged }: FlashRecord): string | undefined => staged ?? abandoned?.name;

/**
 * Protects a boot that a watchdog or a person has started while an update was pending, even if the BMC shows neither POST nor a flash.
 * Apply it before `afterReading`, which forgets an update that the BMC no longer lists.
 */
export function afterHostState(record: FlashRecord, read: HostState, activity: Activity, now: number): FlashRecord {
  const { boot, host: before } = record;
  const name = pendingUpdateOf(record);
  const next = { ...record, host: { ...before, ...read } };
  if (boot && !boot.isPresumed) return next;
  if (!read.isSilent) return { ...next, boot: undefined };
  if (name === undefined) return next;
  if (before?.lastReset !== undefined && next.host.lastReset !== before.lastReset) return { ...next, boot: { name, since: now } };
  // An unchanged reset time rules out no start, because some BMCs do not count a warm reset.
  const isRuledOut = activity.stagedUpdate !== undefined || activity.booting === false;
  const hasLeftList = record.staged !== undefined && !activity.updatesUnknown;
  const mayHaveStarted = !isRuledOut && (!before?.isSilent || hasLeftList);
  return mayHaveStarted ? { ...next, boot: { name, since: now, isPresumed: true } } : next;
}

/** Updates the record from a reading of the BMC. A flash never ends by time alone, so it stays unfinished while the BMC does not answer. */
export function afterReading(record: FlashRecord, activity: Activity, now: number): FlashRecord {
  const isUncertain = activity.updatesUnknown === true;
  const running = runningAfter(record, activity, now);
  const staged = activity.stagedUpdate ?? (isUncertain ? record.staged : undefined);
  const applied = staged ?? (activity.booting ? pendingUpdateOf(record) : record.staged);
  const isApplying = activity.booting || (activity.firmwareUpdate && staged === undefined);
  let { boot } = record;
  if (boot?.isPresumed && isApplying) boot = { name: boot.name, since: now };
  else if (!boot) boot = applied !== undefined && isApplying ? { name: applied, since: now } : undefined;
  // The firmware restarts the machine after the flash, so restart the timer that protects the boot.
  else if (record.running && !running) boot = { ...boot, since: now };
  else if (!running && !activity.booting && !isUncertain) {
    const isApplied = activity.booting === false && staged === undefined;
    if (now - boot.since >= (isApplied ? osStartMs : bootMs)) boot = undefined;
  }
  // The job was applied or deleted.
  const isGone = record.staged !== undefined && staged === undefined && !activity.firmwareUpdate;
  return { ...record, running, staged, boot, abandoned: isGone ? undefined : record.abandoned };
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
  const { abandoned, boot, running, staged } = record;
  // A boot that is only presumed ends without a reading, or it would block the fence of a hung machine that was then unplugged.
  const hasExpired = boot?.isPresumed && !running && now - boot.since >= bootMs;
  if (node?.ready !== "true" && node?.ready !== "false") return hasExpired ? { ...record, boot: undefined } : record;
  const hasBootedSince = (bootId: string | undefined): boolean => bootId !== undefined && node.bootID !== bootId;
  const isOver = boot !== undefined && (hasBootedSince(boot.bootId) || now - boot.since >= staleNodeMs);
  // A kexec, or a boot before the image was written, changes the boot id and applies nothing.
  const isPending = staged !== undefined || running !== undefined;
  const isApplied = !isPending && (hasBootedSince(abandoned?.bootId) || (isOver && !boot.isPresumed && abandoned?.bootId === undefined));
  return { ...record, boot: isOver ? undefined : boot, abandoned: isApplied ? undefined : abandoned };
}

/** The flash that a power cut would interrupt. */
export const flashOf = ({ boot, running }: FlashRecord): Flash | undefined => running ?? boot;

/** Describes the flash of a record that has one. */
export function flashText({ boot, running }: FlashRecord): string {
  if (running) return `the firmware flash "${running.name}" has not finished`;
  return `the machine ${boot?.isPresumed ? "may be" : "is"} booting to apply "${boot?.name}"`;
}
