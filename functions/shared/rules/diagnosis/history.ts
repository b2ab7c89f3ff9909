import { minuteMs } from "#events";
import { isTalosSick } from "../talos-health.ts";
import { causeOf, type HealthRecord, isDown, type Symptoms, signsOf, type Trouble, talosSign } from "./facts.ts";

/** A trouble ends when the machine has served for this long. */
const settledMs = 30 * minuteMs;
/** Outages and restarts are counted over this time. */
const windowMs = 6 * 60 * minuteMs;
/** This many outages or restarts within `windowMs` are a pattern, not a coincidence. */
const often = { outages: 4, restarts: 3 } as const;
const maxKept = 50;
/** How many boot ids are kept. Talos reports a new boot id before the Node does, so an old id may be seen again after a newer one. */
const keptBoots = 4;
/** The first boot id seen of a machine is backdated by this much, because a run may already have begun to restart the machine. */
const underWayMs = 15 * minuteMs;

/**
 * Returns the times of the outages or restarts if there are too many and the series is still going on. A series has ended when twice its
 * average gap, and at least `settledMs`, has passed without a new entry.
 */
export function repeated(record: HealthRecord | undefined, what: keyof typeof often, now: number): readonly number[] | undefined {
  const times = record?.[what] ?? [];
  const first = times[0] ?? 0;
  const last = times.at(-1) ?? 0;
  if (times.length < often[what]) return undefined;
  return now - last < Math.max(settledMs, (2 * (last - first)) / (times.length - 1)) ? times : undefined;
}

/** Whether the machine flaps or keeps restarting. */
export const isChronic = (record: HealthRecord | undefined, now: number): boolean =>
  (repeated(record, "outages", now) ?? repeated(record, "restarts", now)) !== undefined;

/** Whether the machine flaps, and has had so many outages since its last restart that restarts do not explain them. */
export const flapsWithoutRestarts = (record: HealthRecord | undefined, now: number): boolean =>
  (repeated(record, "outages", now) ?? []).filter((at) => at > (record?.restarts?.at(-1) ?? 0)).length >= often.outages;

/** Whether the machine has too many outages, and repeated restarts do not explain them. */
export const flaps = (record: HealthRecord | undefined, now: number): boolean =>
  (record?.restarts?.length ?? 0) >= often.restarts ? flapsWithoutRestarts(record, now) : repeated(record, "outages", now) !== undefined;

/** Whether the machine flaps without rebooting, and is unresponsive in most of its outages. That points to its network link. */
export function losesLink(record: HealthRecord | undefined, now: number): boolean {
  const { outages = [], restarts = [], silences = [] } = record ?? {};
  // Each restart may explain one of the outages in which the machine was unresponsive.
  const unexplained = silences.length - restarts.filter((at) => at >= (outages[0] ?? 0)).length;
  return flaps(record, now) && 2 * unexplained > outages.length;
}

/**
 * Records in `silences` whether the machine is unresponsive in its current outage, and drops the entries that are no longer in `outages`.
 */
export function withSilence({ silences = [], ...record }: HealthRecord, { now, seen }: Symptoms): HealthRecord {
  const { os, outages = [], trouble } = record;
  const current = outages.findLast((at) => at >= (trouble?.downSince ?? Number.POSITIVE_INFINITY));
  // A link comes back a few seconds before the Node does, so a response alone does not rule out the link. Only a response that shows a
  // failed kubelet does.
  const isKubeletDown =
    os?.services?.some(({ name }) => name === "kubelet") || (os?.answering?.length && !os.answering.includes("kubelet"));
  const isSilent = (at: number): boolean => silences.includes(at) || (at === now && seen.node === "silent");
  const kept = outages.filter((at) => isSilent(at) && !(at === current && isKubeletDown));
  return kept.length > 0 ? { ...record, silences: kept } : record;
}

const withTime = (times: readonly number[] = [], now: number) => [...times.filter((at) => now - at < windowMs), now].slice(-maxKept);

/** Records a new boot, and drops the readings of the previous boot, which are out of date. */
export function withBoot(record: HealthRecord, id: string, now: number, isUnasked: boolean): HealthRecord {
  if (record.boots?.ids.includes(id)) return record;
  const { draGpus: _, os: _os, trouble, ...rest } = record;
  const boots = { ids: [...(record.boots?.ids ?? []), id].slice(-keptBoots), at: record.boots ? now : now - underWayMs };
  if (!record.boots) return { ...record, boots };
  // Talos retries a boot that fails because of its configuration. Counting these restarts would keep the machine on the attention list for
  // hours after the configuration was corrected.
  const restarts = isUnasked && !record.os?.misconfiguration ? { restarts: withTime(record.restarts, now) } : {};
  // A restart can be so quick that the Node stays Ready.
  const troubled = trouble ?? (isUnasked ? { since: now, servingSince: now } : undefined);
  return { ...rest, boots, ...restarts, ...(troubled && { trouble: { ...troubled, bootedAt: now } }) };
}

/**
 * Records whether the machine is serving.
 *
 * @param seen `isUnasked`: the machine was serving or Ready until now, and no run or hold explains an outage. `watchedMs`: for how long
 * outages have been recorded without a break
 */
export function withService(
  symptoms: Symptoms,
  { sleptWith, ...record }: HealthRecord,
  seen: { isUnasked: boolean; twin: string | undefined; watchedMs?: number },
): HealthRecord {
  const { node, now } = symptoms;
  const { trouble } = record;
  if (!isDown({ ...symptoms, record })) return trouble ? withServing(record, trouble, symptoms, seen.watchedMs) : record;
  const fresh: Trouble = { since: sleptWith ?? now, ...(symptoms.run !== undefined && !seen.isUnasked && { isPlanned: true }) };
  const { isPlanned, servingSince: _, twin: _twin, ...kept } = trouble ?? fresh;
  const text = node?.ready === "false" ? (node.readyMessage ?? node.readyReason) : undefined;
  const begins = kept.downSince === undefined;
  const signs = signsSince(kept, { ...symptoms, record });
  const isUnready = "not-ready" in signs;
  // A Node can flap while its machine is not serving for another reason. Its first NotReady belongs to the outage that is already counted,
  // and each later NotReady counts as a new outage.
  const isUnreadyAgain = isUnready && kept.wasUnready && kept.signs?.["not-ready"] === undefined;
  // An unhealthy Talos alone is not an outage: etcd leader elections must not add up to a flapping Node, which a repair would reboot.
  const isOutage = begins && Object.keys(signs).some((sign) => sign !== talosSign);
  const { os, ...rest } = record;
  return {
    ...rest,
    // A reading from before this outage says nothing about the outage, so drop it, unless the reading itself revealed the outage.
    ...(os && (!begins || os.movedTo || talosSign in signs) && { os }),
    ...((isOutage || isUnreadyAgain) && seen.isUnasked && !os?.misconfiguration && { outages: withTime(record.outages, now) }),
    trouble: {
      ...kept,
      ...(isPlanned && !symptoms.isLost && { isPlanned }),
      downSince: kept.downSince ?? now,
      signs,
      ...(isUnready && { wasUnready: true }),
      // Keep only the kubelet's first message of each outage, because the message may contain a duration that changes all the time.
      ...(text !== undefined && (kept.said?.at ?? 0) < (kept.downSince ?? now) && { said: { at: now, text } }),
      ...(seen.twin !== undefined && { twin: seen.twin }),
    },
  };
}

/**
 * Since when the machine has had each of its current signs. If the trouble has no recorded signs, they date from the start of the outage.
 */
export function signsSince({ downSince, signs }: Trouble, symptoms: Symptoms): Record<string, number> {
  return Object.fromEntries(signsOf(symptoms).map((sign) => [sign, (signs ? signs[sign] : downSince) ?? symptoms.now]));
}

/**
 * Outages that happened while Lightsout was not watching are not in the record, so only watched time can show that a Node has stopped
 * flapping.
 */
function mayStillFlap(record: HealthRecord, trouble: Trouble, watchedMs: number): boolean {
  const last = record.outages?.at(-1) ?? 0;
  return last >= trouble.since && repeated(record, "outages", last + watchedMs) !== undefined;
}

function withServing(record: HealthRecord, trouble: Trouble, { now, repairs }: Symptoms, watchedMs = Infinity): HealthRecord {
  const { downSince: _, signs: _signs, twin: _twin, wasUnready: _was, servingSince = now, ...kept } = trouble;
  const { os: _os, trouble: _trouble, ...rest } = record;
  const wasPlanned = kept.isPlanned && repairs?.cause !== causeOf(record.machine, trouble);
  const isOver = (wasPlanned || now - Math.max(servingSince, kept.bootedAt ?? 0) >= settledMs) && !isChronic(record, now);
  return isOver && !mayStillFlap(record, trouble, watchedMs) ? withoutSeries(rest) : { ...rest, trouble: { ...kept, servingSince } };
}

/**
 * Forgets a series of outages or restarts that has ended. Otherwise one more outage would revive the series, whatever its cause. Entries
 * that are too few for a series are kept, because they may still become one.
 */
function withoutSeries({ outages, restarts, ...rest }: HealthRecord): HealthRecord {
  const restarted = (restarts?.length ?? 0) >= often.restarts;
  const keepsOutages = outages && !restarted && outages.length < often.outages;
  return { ...rest, ...(keepsOutages && { outages }), ...(restarts && !restarted && { restarts }) };
}

/** The part of a record that is kept while the machine is meant to be off. The boot ids are dropped, because the next boot is intended. */
export function withoutTrouble({ trouble: _, sleptWith: _s, os: _os, boots: _b, draGpus: _dra, ...rest }: HealthRecord): HealthRecord {
  return rest;
}

/**
 * The part of a record that is kept while the machine sleeps. Nobody fixes a sleeping machine, so failed repair attempts must still count
 * after it wakes.
 */
export function whileAsleep(record: HealthRecord, repairs: Symptoms["repairs"]): HealthRecord {
  const { machine, trouble } = record;
  const isUnmended = trouble?.downSince !== undefined && repairs?.cause === causeOf(machine, trouble);
  const sleptWith = isUnmended ? trouble.since : record.sleptWith;
  return { ...withoutTrouble(record), ...(sleptWith !== undefined && { sleptWith }) };
}

/** Whether a record holds anything that a later diagnosis needs. */
export const isWorthKeeping = (
  { draGpus, gpus, os, outages = [], restarts = [], sleptWith, trouble }: HealthRecord,
  now: number,
): boolean =>
  (trouble ?? sleptWith ?? gpus ?? draGpus ?? os?.movedTo) !== undefined ||
  isTalosSick(os) ||
  [...outages, ...restarts].some((at) => now - at < windowMs);
