import type { Cluster } from "#adapters/cluster/port.ts";
import {
  type Controller,
  encodeToken,
  humanDuration,
  lightsout,
  onDeviceFailure,
  type Problem,
  problemId,
  type RuntimeContext,
  recordChanges,
  resyncMs,
  type SiteController,
  saveTimers,
} from "#events";

/** The same limit as in `lightsout doctor`. */
const maxOffsetMs = 120_000;
/** NTP usually corrects the clock soon after a boot, so a problem is reported only after this many bad readings in a row. */
const minReadings = 3;

type Offset = Awaited<ReturnType<Required<Cluster>["clockOffset"]>>;

/** Reports a clock that disagrees with the Kubernetes API server or its certificate. */
export function clockController(
  { clock, localProblems, picture }: Pick<RuntimeContext, "clock" | "localProblems" | "picture">,
  cluster: Pick<Cluster, "clockOffset">,
  host: string,
): SiteController {
  let current: readonly Problem[] = [];
  let offset: Offset;
  let readings = 0;
  localProblems.report("clock", () => current);
  /** A problem that was listed before a reload or restart needs no new confirmation. */
  const wasListed = async (problem: Problem): Promise<boolean> => (await picture.records("attention")).has(encodeToken(problemId(problem)));
  return {
    name: "clock",
    task: "check its clock",
    runsOn: "all",
    // The runs that a stopping instance waits for still depend on its clock.
    outlivesWorker: true,
    everyMs: 60_000,
    async reconcile({ signal }): Promise<void> {
      // An outage of the API is reported as another problem. The clock is still wrong during an outage, so keep a measured offset. Drop an
      // earlier certificate error, because the certificate is no longer why the request fails.
      offset = await cluster.clockOffset?.(signal).catch(onDeviceFailure(typeof offset === "number" ? offset : undefined));
      const problem = clockProblem(offset, host, clock.now());
      readings = problem ? readings + 1 : 0;
      current = problem && (readings >= minReadings || (await wasListed(problem))) ? [problem] : [];
    },
  };
}

function clockProblem(offset: Offset, host: string, now: number): Problem | undefined {
  if (offset === undefined) return undefined;
  const common = { kind: "clock", subject: host, machines: [], commands: [lightsout("doctor")] } as const;
  const check = `Check the time and NTP on ${host} (timedatectl). If its clock is right`;
  if (typeof offset === "number") {
    if (Math.abs(offset) <= maxOffsetMs) return undefined;
    const amount = humanDuration(Math.round(Math.abs(offset) / 60_000) * 60_000);
    const what = `The clock of ${host} is ${amount} ${offset > 0 ? "ahead of" : "behind"} the clock of the Kubernetes API server`;
    return { ...common, severity: "normal", what, hands: `${check}, check NTP on the control planes` };
  }
  const isExpired = offset === "expired";
  return {
    ...common,
    severity: "urgent",
    what: `By the clock of ${host}, the Kubernetes API's certificate ${isExpired ? "has expired" : "is not yet valid"}: Lightsout cannot detect failed machines`,
    why: `The date on ${host} is ${new Date(now).toISOString().slice(0, 10)}`,
    hands: `${check}, ${isExpired ? "renew the API server's certificate" : "check NTP on the control planes"}`,
  };
}

/**
 * Saves the remaining time of holds, power-off confirmations and network boot permissions. Every instance runs this controller, because
 * each host has its own monotonic clock.
 */
export function expiryController(runtime: Pick<RuntimeContext, "clock" | "picture" | "store">): Controller {
  return {
    name: "expiry",
    task: "save the remaining time of holds, power-off confirmations and boot permissions",
    runsOn: "all",
    everyMs: 60_000,
    gatherMs: 1000,
    watch: ({ wake }) => recordChanges(runtime.picture, { settings: true, arms: true })(wake),
    reconcile: async () => ((await saveTimers(runtime)) ? undefined : resyncMs),
  };
}
