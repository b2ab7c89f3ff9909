import { minuteMs } from "#events";
import { isTalosSick } from "../../rules/talos-health.ts";
import { causeOf, type HealthRecord, isDown, type Symptoms, signsOf, type Trouble, talosSign } from "./diagnosis-facts.ts";

/** A trouble ends when the machine has served for this long. */
const settledMs = 30 * minuteMs;
/** Outages and restarts are counted over this time. */
const windowMs = 6 * 60 * minuteMs;
/** So many of them are no accident. */
const often = { outages: 4, restarts: 3 } as const;
const maxKept = 50;
/** Talos knows a boot before the Node does, so an id may be seen again after a newer one. */
const keptBoots = 4;
/** When a machine is first seen, a run may have begun to restart it this long ago. */
const underWayMs = 15 * minuteMs;

/** The times of outages or restarts, if there are too many and they have not stopped: twice their usual gap has not passed without one. */
export function repeated(record: HealthRecord | undefined, what: keyof typeof often, now: number): readonly number[] | undefined {
  const times = record?.[what] ?? [];
  const [first = 0, last = 0] = [times[0], times.at(-1)];
  if (times.length < often[what]) return undefined;
  return now - last < Math.max(settledMs, (2 * (last - first)) / (times.length - 1)) ? times : undefined;
}

/** Whether it flaps or keeps restarting. */
export const isChronic = (record: HealthRecord | undefined, now: number): boolean =>
  (repeated(record, "outages", now) ?? repeated(record, "restarts", now)) !== undefined;

/** Whether it flaps, and has failed so often since its last restart that restarts do not explain it. */
export const flapsWithoutRestarts = (record: HealthRecord | undefined, now: number): boolean =>
  (repeated(record, "outages", now) ?? []).filter((at) => at > (record?.restarts?.at(-1) ?? 0)).length >= often.outages;

/** Whether its outages are too many, and are not those of a machine that kept restarting. */
export const flaps = (record: HealthRecord | undefined, now: number): boolean =>
  (record?.restarts?.length ?? 0) >= often.restarts ? flapsWithoutRestarts(record, now) : repeated(record, "outages", now) !== undefined;

/** Whether it flaps within one boot, and is silent in most of its outages. That points to its network link. */
export function losesLink(record: HealthRecord | undefined, now: number): boolean {
  const { outages = [], restarts = [], silences = [] } = record ?? {};
  // A restart may explain one silence.
  const unexplained = silences.length - restarts.filter((at) => at >= (outages[0] ?? 0)).length;
  return flaps(record, now) && 2 * unexplained > outages.length;
}

/** Notes whether the machine is silent in its current outage, and forgets the silences of forgotten outages. */
export function withSilence({ silences = [], ...record }: HealthRecord, { now, seen }: Symptoms): HealthRecord {
  const { os, outages = [], trouble } = record;
  const current = outages.findLast((at) => at >= (trouble?.downSince ?? Number.POSITIVE_INFINITY));
  // A link is back a few seconds before the Node, so only an answer that shows a failed kubelet counts.
  const isKubeletDown =
    os?.services?.some(({ name }) => name === "kubelet") || (os?.answering?.length && !os.answering.includes("kubelet"));
  const isSilent = (at: number): boolean => silences.includes(at) || (at === now && seen.node === "silent");
  const kept = outages.filter((at) => isSilent(at) && !(at === current && isKubeletDown));
  return kept.length > 0 ? { ...record, silences: kept } : record;
}

const withTime = (times: readonly number[] = [], now: number) => [...times.filter((at) => now - at < windowMs), now].slice(-maxKept);

/** Notes a boot. What the system answered before it says nothing now. */
export function withBoot(record: HealthRecord, id: string, now: number, isUnasked: boolean): HealthRecord {
  if (record.boots?.ids.includes(id)) return record;
  const { draGpus: _, os: _os, trouble, ...rest } = record;
  const boots = { ids: [...(record.boots?.ids ?? []), id].slice(-keptBoots), at: record.boots ? now : now - underWayMs };
  if (!record.boots) return { ...record, boots };
  // Talos retries a boot that its configuration stops. Counting those would keep a corrected machine listed for hours.
  const restarts = isUnasked && !record.os?.misconfiguration ? { restarts: withTime(record.restarts, now) } : {};
  // A restart can be so quick that the Node stays Ready.
  const troubled = trouble ?? (isUnasked ? { since: now, servingSince: now } : undefined);
  return { ...rest, boots, ...restarts, ...(troubled && { trouble: { ...troubled, bootedAt: now } }) };
}

/**
 * Notes whether the machine serves.
 *
 * @param seen `isUnasked`: it has served or been Ready until now, and no run or hold explains an outage. `watchedMs`: for how long outages have been
 * noted without a break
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
  // A Node can flap while it does not serve for another reason. The first time belongs to the outage that is counted already.
  const isUnreadyAgain = isUnready && kept.wasUnready && kept.signs?.["not-ready"] === undefined;
  // Elections in etcd must not add up to a flapping Node, which a repair would reboot.
  const isOutage = begins && Object.keys(signs).some((sign) => sign !== talosSign);
  const { os, ...rest } = record;
  return {
    ...rest,
    // What it answered before this outage says nothing about it.
    ...(os && (!begins || os.movedTo || talosSign in signs) && { os }),
    ...((isOutage || isUnreadyAgain) && seen.isUnasked && !os?.misconfiguration && { outages: withTime(record.outages, now) }),
    trouble: {
      ...kept,
      ...(isPlanned && !symptoms.isLost && { isPlanned }),
      downSince: kept.downSince ?? now,
      signs,
      ...(isUnready && { wasUnready: true }),
      // The kubelet's message may hold a duration, which changes all the time.
      ...(text !== undefined && (kept.said?.at ?? 0) < (kept.downSince ?? now) && { said: { at: now, text } }),
      ...(seen.twin !== undefined && { twin: seen.twin }),
    },
  };
}

/** Since when the machine has had each sign that it has now. Where none is noted, they are as old as the outage. */
export function signsSince({ downSince, signs }: Trouble, symptoms: Symptoms): Record<string, number> {
  return Object.fromEntries(signsOf(symptoms).map((sign) => [sign, (signs ? signs[sign] : downSince) ?? symptoms.now]));
}

/** Outages that nobody has watched are not in the record, so only watched time shows that a Node has stopped flapping. */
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

/** Forgets a series that has ended: one more outage would revive it, whatever its cause. A few are kept, because they may become one. */
function withoutSeries({ outages, restarts, ...rest }: HealthRecord): HealthRecord {
  const restarted = (restarts?.length ?? 0) >= often.restarts;
  const keepsOutages = outages && !restarted && outages.length < often.outages;
  return { ...rest, ...(keepsOutages && { outages }), ...(restarts && !restarted && { restarts }) };
}

/** What stays of a record while its machine is meant to be off. Its next boot is asked for. */
export function withoutTrouble({ trouble: _, sleptWith: _s, os: _os, boots: _b, draGpus: _dra, ...rest }: HealthRecord): HealthRecord {
  return rest;
}

/** What stays of a record while its machine sleeps. Nobody works on a sleeper, so what a repair has tried in vain still counts. */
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
