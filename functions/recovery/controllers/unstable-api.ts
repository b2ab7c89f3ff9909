// Notices that the Kubernetes API fails so often that no startup delay ends, and so no loss is ever detected.
import { defineTimers, humanDuration, lightsout, minuteMs, type Problem, patienceMs, type RuntimeContext } from "#events";

type Instance = Pick<RuntimeContext, "clock" | "picture">;

/** Times are on the monotonic clock. */
interface Interruptions {
  /** The startup delay that began last, while the API answers. */
  running?: { readonly since: number; readonly until: number } | undefined;
  /**
   * When the first interrupted startup delay began, and when the latest ones were interrupted. A startup delay that runs to its end clears
   * this.
   */
  series?: { readonly since: number; readonly graceMs: number; readonly latest: readonly number[] } | undefined;
}

const interruptions = defineTimers((): Interruptions => ({}));

/** One restart of an API server may interrupt two startup delays. */
const tooMany = 3;
/** Older interruptions do not count: an API that stays down has its own problem. */
const recentMs = 30 * minuteMs;

/** Notes that a startup delay has begun at `since`. */
export function noteGraceBegan(runtime: Instance, since: number, graceMs: number): void {
  const timers = interruptions(runtime);
  if (timers.running && timers.running.until <= since) timers.series = undefined;
  timers.running = { since, until: since + graceMs };
}

/** Notes that the API does not answer. */
export function noteApiLost(runtime: Instance): void {
  const timers = interruptions(runtime);
  const { running, series } = timers;
  if (!running) return;
  const now = runtime.clock.mono();
  const latest = [...(series?.latest ?? []), now].slice(-tooMany);
  timers.running = undefined;
  timers.series =
    now < running.until ? { since: series?.since ?? running.since, graceMs: running.until - running.since, latest } : undefined;
}

/** Why no loss is detected although the API answers at times; `undefined` if startup delays end. */
export function whyApiIsUnstable(runtime: Instance): string | undefined {
  const { running, series } = interruptions(runtime);
  const now = runtime.clock.mono();
  if (!series || (running && running.until <= now)) return undefined;
  const { graceMs, latest, since } = series;
  const recent = latest.filter((at) => now - at < Math.max(recentMs, tooMany * 2 * graceMs));
  if (recent.length < tooMany || now - since < graceMs) return undefined;
  return `the Kubernetes API keeps failing before the startup delay of ${humanDuration(graceMs)} has ended`;
}

/** The problem of an API that is never down for long enough to be reported as down. */
export function findUnstableApi(runtime: Instance): Problem[] {
  const why = whyApiIsUnstable(runtime);
  if (why === undefined) return [];
  return [
    {
      kind: "cluster-unstable",
      severity: "urgent",
      machines: [],
      what: `Lightsout cannot detect failed machines: ${why}`,
      why: "Each outage of the API restarts the startup delay (grace), during which no machine counts as unresponsive",
      hands: "Check the API servers and etcd for restarts, and the load balancer and network between them and Lightsout",
      commands: [lightsout("doctor")],
      afterMs: patienceMs,
    },
  ];
}
