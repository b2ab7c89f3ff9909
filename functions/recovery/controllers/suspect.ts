// How a machine whose lease is late is probed.
import type { Suspect } from "../../shared/fleet/loss-evidence.ts";
import { type LossWatch, type Needs, pauseAfter, readLost, type WatcherPorts } from "../../shared/probes/watcher.ts";
import { earlyVerdict, expectedVerdict } from "../../shared/rules/recovery/sightings.ts";

export const probeEveryMs = 3000;

/** The time from one probe to the next, for a machine that has been silent for `silentMs`. */
export function probeIntervalMs({ hasMissed, isRecorded, seen }: LossWatch, silentMs: number): number {
  // The fence of a machine that is off needs the BMC for its own readings.
  if (isRecorded && seen.offSince !== undefined) return 5 * probeEveryMs;
  // Frequent readings show sooner that a BMC merely loses requests, and keep its gaps short.
  return hasMissed || silentMs < 120_000 ? probeEveryMs : 3 * probeEveryMs;
}

/** Only a BMC that answers a probe within this time is probed by instances that do not have the recovery. */
const quickMs = 1000;

/**
 * Whether to keep probing a machine that another instance recovers. A reload or a stop may move the run here, and only this instance's own
 * readings can then end the grace period early. A slow or unreliable BMC is left to the run.
 */
export const isWorthStandingBy = ({ hasMissed, seen, tookMs }: LossWatch): boolean =>
  typeof seen.last?.bmc === "object" && !hasMissed && tookMs < quickMs && expectedVerdict(seen) !== undefined;

/** What the next probe reads. It leaves out the parts that cannot lead to a new verdict, because they take seconds. */
export function probeNeeds(watch: LossWatch): Needs {
  const { last, offSince, signalIs, signs, suspicion } = watch.seen;
  if (!last) return { power: 0 };
  // A `stage` proves nothing after a gap, so it gets no pause.
  const pauseMs = signalIs !== "unknown" && suspicion?.boot?.kind === "stage" ? 0 : pauseAfter(watch);
  const needsSigns = offSince === undefined ? signalIs !== "unknown" : !signs || signs.some(({ answered, refused }) => answered || refused);
  // Without a reset time, only the activity can show whether a gap has hidden a start.
  const activity = watch.hasMissed && watch.seen.lastReset === undefined ? pauseMs : Number.POSITIVE_INFINITY;
  return { power: pauseMs, activity, ...(needsSigns && { signs: pauseMs }) };
}

/** The public view of a watch. */
export function suspectOf(machine: string, watch: LossWatch, ports: WatcherPorts): Suspect {
  const { history } = ports;
  return {
    verdict: () => earlyVerdict(watch.seen, history.mono()),
    dueInMs() {
      const expected = expectedVerdict(watch.seen);
      return expected && expected.at - history.mono();
    },
    hasRestarted: () => watch.seen.hasRestarted === true,
    recheck: async (signal) => earlyVerdict(await readLost(machine, { activity: 0, power: 0 }, ports, signal), history.mono()),
  };
}
