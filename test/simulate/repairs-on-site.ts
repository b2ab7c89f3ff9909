import { minuteMs } from "#events";
import { manualStepOf } from "#test/ordinary/follow.ts";
import type { Shown } from "./attention.ts";
import type { Site } from "./invariants.ts";
import type { Sent } from "./observed.ts";
import { ago } from "./story.ts";

export const nothingFiresInRepair = "no recovery switches a machine on which a person may be working, without a new approval";

/** Decisions expire after 30 minutes, and Lightsout may notice a silence only at its next reading. */
const longSilenceMs = 36 * minuteMs;
/** A slow BMC needs this long for the last reading and the request that follows it. */
const lastReadingMs = minuteMs;

/** What has happened since a machine was last up. */
interface Outage {
  readonly lastUp: number;
  silentSince?: number;
  /** When the last long silence of its BMC began. */
  longSilenceAt?: number;
  /** For how many minutes its BMC has answered during a recovery. A fake BMC counts resets, so only a second reading proves a start. */
  minutesRead: number;
  /** When the list first sent a person to it, after its BMC was read. */
  visitAt?: number;
}

/** Judges the requests of automatic recoveries by the true silences of BMCs and the true starts of machines. */
export function createOnSiteJudge({ observed, world }: Site) {
  const outages = new Map<string, Outage>();
  const withBmc = world.machines().filter(({ facts }) => facts.bmc?.kind === "redfish");
  let judged = 0;

  const isInRecovery = (machine: string): boolean =>
    observed.runs.values().some((run) => run.machine === machine && run.function === "node-lost" && run.ended === undefined);

  const judgeRequest = ({ at, function: name, machine, run, verb }: Sent): string | undefined => {
    const outage = outages.get(machine);
    if (name !== "node-lost" || !outage) return undefined;
    const { longSilenceAt = at, visitAt = at } = outage;
    const { agreed } = observed.runs.get(run);
    const earlier = observed.sent.filter((one) => one.machine === machine && one.at < at && one.at > outage.lastUp);
    const wasCutBefore = earlier.some((one) => one.run === run && one.verb === "force-off" && one.at < longSilenceAt);
    if (verb === "power-on" && wasCutBefore && longSilenceAt < at && agreed < longSilenceAt)
      return `${machine} is powered on, on a decision from before its BMC fell silent ${ago(at - longSilenceAt)} ago`;

    const { bmc, firmwareStarts } = world.machine(machine);
    if (verb !== "force-off" || !bmc.reportsResets || observed.liedAt.has(machine)) return undefined;
    const since = Math.min(longSilenceAt, visitAt);
    const start = firmwareStarts.find((time) => time > since && time < at - lastReadingMs);
    const mayBeOurs = earlier.some((one) => one.at > since - lastReadingMs);
    if (start === undefined || mayBeOurs || agreed >= start) return undefined;
    return `${machine} is cut without a new approval, although it was started ${ago(at - start)} ago, when a person may have been there`;
  };

  return {
    /** Called each minute. A silence counts only while Lightsout can see it. */
    look(canSee: boolean): string | undefined {
      const found = observed.sent.slice(judged).map(judgeRequest).find(Boolean);
      judged = observed.sent.length;
      const now = observed.now();
      for (const box of withBmc) {
        if (outages.get(box.name)?.lastUp !== box.lastUp()) outages.delete(box.name);
        if (box.up()) continue;
        const outage = outages.get(box.name) ?? { lastUp: box.lastUp(), minutesRead: 0 };
        outages.set(box.name, outage);
        outage.silentSince = canSee && (box.bmc.silent || !box.bmcRuns()) ? (outage.silentSince ?? now) : undefined;
        if (canSee && outage.silentSince === undefined && isInRecovery(box.name)) outage.minutesRead += 1;
        if (now - (outage.silentSince ?? now) >= longSilenceMs) outage.longSilenceAt = outage.silentSince;
      }
      return found;
    },
    read({ attention, incidents }: Shown): void {
      for (const { advice } of attention) {
        const { code, machine } = manualStepOf(advice) ?? {};
        const outage = incidents.get(machine)?.state === "open" ? outages.get(machine) : undefined;
        if (outage?.minutesRead > 1 && ["unplug", "check-machine", "check-bmc", "power-cycle"].includes(code))
          outage.visitAt ??= observed.now();
      }
    },
  };
}
