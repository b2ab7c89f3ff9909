import { type Controller, defineTimers, minuteMs, nodeSilent, type Round, type RuntimeContext, resyncMs, stableId } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { type Lease, leaseTimers } from "../../../shared/fleet/leases.ts";
import { lateMs } from "../../../shared/rules/recovery/evidence.ts";
import { isVm } from "../../../shared/rules/ways.ts";
import { whyNotSilent } from "../../probes/signs-of-life.ts";
import { evictAfterMs } from "../../rules/eviction/limits.ts";
import { leastGraceMs } from "../grace.ts";
import { lossTimers } from "../watched.ts";

/** What is known of a machine since its lease became late. Times are on the monotonic clock. */
interface Silence {
  lease: Lease;
  /** When the machine last renewed its lease or responded to a probe. */
  aliveAt: number;
  checkAt: number;
  /** The last check found the machine silent, and found nothing that forbids an eviction. */
  isClear: boolean;
  isReported: boolean;
  /** Why the last check did not allow an eviction. */
  whyNot?: string | undefined;
}

const silenceTimers = defineTimers(() => new Map<string, Silence>());

const tickMs = 1000;
const probeEveryMs = 5000;
const obstacleEveryMs = 15_000;
/** After this long the controller ignores the silence, because Kubernetes has evicted the pods itself by then. */
const giveUpMs = 10 * minuteMs;
const maxChecks = 32;

/** Starts `evict-early`, once for each silence, when a machine's lease, kubelet and Talos have been silent for its `evictAfter`. */
export function silencesController(runtime: RuntimeContext, ports: Ports, graceMs: number): Controller & { wake(): void } {
  const { bus, clock, log, site } = runtime;
  const { evictions, history, inventory } = ports;
  const checking = new Set<Silence>();
  let wake: (() => void) | undefined;

  /** Adds the leases that have become late, and forgets those that were renewed. */
  const openSilences = (): Silence[] => {
    if (history.evidence.late.size === 0) return [];
    const { leases } = leaseTimers(runtime);
    const silences = silenceTimers(runtime);
    for (const [machine, silence] of silences) {
      // After a configuration reload the lease is a new object, so compare renewal times and keep the new object.
      const lease = leases.get(machine);
      if (lease?.renewedAt === silence.lease.renewedAt && inventory.has(machine)) silence.lease = lease;
      else silences.delete(machine);
    }
    for (const machine of history.evidence.late) {
      const lease = leases.get(machine);
      // Skip a Node that was already Unknown when it was first observed: Lightsout has not seen it fail.
      if (!lease || lease.node.ready === "unknown" || silences.has(machine) || !inventory.machine(machine).evictAfter) continue;
      silences.set(machine, { lease, aliveAt: lease.renewedAt, checkAt: 0, isClear: false, isReported: false });
    }
    return [...silences.values().filter(({ isReported, lease }) => !isReported && clock.mono() - lease.renewedAt < giveUpMs)];
  };

  const check = async (silence: Silence, signal: AbortSignal): Promise<void> => {
    const { machine, node } = silence.lease;
    silence.checkAt = clock.mono() + probeEveryMs;
    const obstacle = await evictions.obstacle(machine, ports.cluster.index?.()?.byMachine.get(machine) ?? node);
    const life = obstacle === undefined ? await whyNotSilent(machine, ports, signal) : undefined;
    // Several late VMs look like a mass failure only for the few seconds until their host has been read.
    if (obstacle !== undefined && !isVm(inventory.machine(machine))) silence.checkAt = clock.mono() + obstacleEveryMs;
    if (life !== undefined) silence.aliveAt = clock.mono();
    const whyNot = obstacle ?? life;
    if (whyNot !== undefined && silence.whyNot === undefined)
      log.note("info", `${machine}: its lease is late, but no pod is evicted: ${whyNot}`);
    silence.isClear = whyNot === undefined;
    silence.whyNot = whyNot;
  };

  const isDue = ({ aliveAt, isClear, lease: { machine, node } }: Silence): boolean => {
    const now = clock.mono();
    const { seeingSince = now } = lossTimers(runtime);
    // Unless another Node has recently renewed its lease, the fault may be in the Kubernetes API or in this Lightsout instance's network.
    const seesOthers = now - leaseTimers(runtime).newestAt < lateMs(node) && now - seeingSince >= Math.max(graceMs, leastGraceMs);
    return isClear && seesOthers && now - aliveAt >= (evictAfterMs(inventory.machine(machine), node) ?? Number.POSITIVE_INFINITY);
  };

  const report = async (silence: Silence): Promise<void> => {
    const { machine, node } = silence.lease;
    const { leaseRenewed: lease = "" } = node;
    await bus.publish(nodeSilent, { machine, lease }, { id: stableId("silent", machine, lease), source: `lightsout/${site}/evictions` });
    silence.isReported = true;
  };

  return {
    name: "silences",
    task: "find silent machines for early eviction",
    // Every Lightsout instance runs this controller, because the leader may have been running on the machine that failed.
    runsOn: "all",
    everyMs: tickMs,
    wake: () => wake?.(),
    watch(context) {
      ({ wake } = context);
      return () => undefined;
    },
    async reconcile({ each, track }: Round): Promise<number> {
      const silences = openSilences();
      await each(silences.filter(isDue), 8, report);
      // The round does not wait for a probe, which takes seconds.
      for (const silence of silences) {
        if (silence.isReported || checking.has(silence) || checking.size >= maxChecks || clock.mono() < silence.checkAt) continue;
        checking.add(silence);
        void track("probe", (signal) => check(silence, signal)).then(() => checking.delete(silence));
      }
      return silences.length > 0 ? tickMs : resyncMs;
    },
  };
}
