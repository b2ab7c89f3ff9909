import type { NodeView } from "#adapters/cluster/port.ts";
import { lastAct, lastDisruption, outcomeOf, type Runs, type RuntimeContext, readJournal, switchesOn } from "#events";
import { type Boot, noteBoot } from "../../shared/fleet/boots.ts";
import { hasFlashedSince } from "../../shared/records/firmware.ts";
import { changesFirmware } from "../../shared/rules/firmware/journal.ts";
import { lateMs } from "../../shared/rules/recovery/evidence.ts";

/** The boot that a machine was last seen in. Times are on the wall clock. */
interface Running {
  readonly bootId: string;
  readonly memory: number | undefined;
  readonly since: number;
  lease: string | undefined;
  renewedAt: number;
  /** When the last long pause between two renewals of its lease began. */
  pausedAt?: number;
}

/** If no Node has renewed its lease for this long, this instance has probably stalled. */
const stallMs = 120_000;
/** A machine that took longer than this to come back was off or hung, so the time does not count as a boot time. */
const longestBootMs = 3_600_000;

/** Records every boot that a Node reports, whoever caused it. Returns a function that takes each change of a Node. */
export function createBootWatcher({ clock, store }: Pick<RuntimeContext, "clock" | "store">, runs: Runs) {
  const running = new Map<string, Running>();
  let lastChangeAt = clock.now();
  let stalledUntil = Number.NEGATIVE_INFINITY;

  /**
   * The newest run that has stopped or started the machine since `since`. `onAt` is when the run powered the machine on, if that was its
   * last power action.
   */
  const causeOf = async (
    machine: string,
    since: number,
  ): Promise<{ readonly run?: string; readonly onAt?: number; readonly mayFlash?: true }> => {
    for (const { run, subject } of await runs.since(since, machine)) {
      const { entries } = await readJournal(store, subject);
      const until = lastDisruption(entries)?.until;
      if (until === undefined || until < since) continue;
      // A boot that applies a firmware change says nothing about how long the next boot takes. The drill after a flash stores its own time.
      if (lastAct(entries, changesFirmware)) return { run, mayFlash: true };
      const on = lastAct(entries, switchesOn);
      if (!on || (outcomeOf(entries, on)?.at ?? Number.POSITIVE_INFINITY) < until) return { run };
      // Use the first attempt after the last refusal: a power-on that only seemed to fail may have started the machine.
      const refusedAt = entries.findLastIndex((entry) => entry.is === "outcome" && entry.step === on.step && entry.sent === false);
      const first = entries.slice(refusedAt + 1).find((entry) => entry.is === "intent" && entry.step === on.step && entry.at >= since);
      return first ? { run, onAt: first.at } : { run };
    }
    return {};
  };

  const measure = async (machine: string, before: Running, seenSince: number): Promise<Omit<Boot, "hardware">> => {
    const at = clock.now();
    const earliest = Math.max(before.since, at - longestBootMs);
    const { mayFlash, onAt, run } = await causeOf(machine, earliest);
    const from = onAt ?? before.pausedAt;
    // A boot is timed only if the cluster was visible throughout. Otherwise the machine may have waited for the API, or returned unnoticed.
    const isTimed = !mayFlash && from !== undefined && from >= Math.max(earliest, seenSince) && from < at;
    // A cold boot that has flashed is stored without a time, so that a drill's own measurement of it is not used either.
    const isUsual = isTimed && !(await hasFlashedSince(store, machine, from));
    return { at, tookMs: isUsual ? at - from : undefined, cold: isTimed && onAt !== undefined, run };
  };

  /** @param seenForMs for how long the cluster has been visible without a break */
  return (machine: string, node: NodeView, seenForMs: number): Promise<void> | undefined => {
    const { bootID: bootId, leaseRenewed: lease, memory } = node;
    const before = running.get(machine);
    const now = clock.now();
    if (running.size > 1 && now - lastChangeAt > stallMs) stalledUntil = now;
    lastChangeAt = now;
    const pauseMs = lateMs(node);
    if (before && lease !== before.lease) {
      if (now - before.renewedAt > pauseMs) before.pausedAt = before.renewedAt;
      before.lease = lease;
      before.renewedAt = now;
    }
    if (before && (node.ready !== "true" || bootId === before.bootId || bootId === "")) return undefined;
    running.set(machine, { bootId, memory, since: now, lease, renewedAt: now });
    if (!before) return undefined;
    // A Node may be Ready before its lease is renewed.
    if (now - before.renewedAt > pauseMs) before.pausedAt = before.renewedAt;
    return measure(machine, before, Math.max(now - seenForMs, stalledUntil)).then((boot) =>
      noteBoot(store, machine, { ...boot, bootId }, { before: before.memory, now: memory }),
    );
  };
}
