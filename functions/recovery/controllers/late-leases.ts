import type { Cluster, NodeView, Picture } from "#adapters/cluster/port.ts";
import {
  type ControllerContext,
  defineTimers,
  ifAnswered,
  ignoreDeviceFailure,
  type Round,
  type RuntimeContext,
  resyncMs,
  type SiteController,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { type Lease, leaseTimers } from "../../shared/fleet/leases.ts";
import type { FailoverEvidence } from "../../shared/fleet/loss-evidence.ts";
import { createWatch, type LossWatch, readLost, watchesOf, withoutSuspicion } from "../../shared/probes/watcher.ts";
import { lateMs, renewalMs } from "../../shared/rules/recovery/evidence.ts";
import { earlyVerdict, longestSilenceMs } from "../../shared/rules/recovery/sightings.ts";
import type { StormLimits } from "../../shared/rules/storms.ts";
import { findCrowded } from "./crowded.ts";
import { createLateVms, type ReadPower } from "./late-vms.ts";
import { isWorthStandingBy, probeEveryMs, probeIntervalMs, probeNeeds, suspectOf } from "./suspect.ts";
import { suspicionOf } from "./suspicion.ts";
import { findUnnoticedSilence } from "./unnoticed-silence.ts";

interface Probing {
  readonly lease: Lease;
  readonly watch: LossWatch;
  dueAt: number;
  isProvenOff?: boolean;
}

/** The probes of a suspect stop after this time. */
const probeForMs = 600_000;
const maxSuspects = 32;
const never = Number.POSITIVE_INFINITY;
/** A lease is late only if another lease was renewed this much later. Otherwise the API or the watch may have stalled. */
const witnessMs = ({ node }: Lease): number => Math.max(5000, lateMs(node) - 10_000);
/** A kubelet reports its new boot id at most this long after its first lease. */
const reportMs = 60_000;

/** The watch of each suspect, which a reload keeps. */
const probeTimers = defineTimers(() => new Map<string, LossWatch>());

/**
 * Probes machines whose lease is late, before Kubernetes calls their Nodes Unknown, and reports those whose Nodes stay Ready. It opens no
 * incident. If this controller fails, machines get their whole grace period.
 */
export function lateLeasesController(options: {
  cluster: Pick<Cluster, "watch">;
  runtime: RuntimeContext;
  ports: Ports;
  evidence: FailoverEvidence;
  limits: StormLimits;
  readPower: ReadPower;
  /** Called when leases have become late. */
  onLate?: (() => void) | undefined;
  /** Called when a probe has proven a machine off. */
  onProvenOff: () => void;
  /** The shortest pause while no machine is probed. Default 1 second. */
  tickMs?: number | undefined;
}): SiteController {
  const { evidence, limits, ports, runtime, tickMs = 1000 } = options;
  const { clock } = runtime;
  const timers = () => leaseTimers(runtime);
  /**
   * The leases that are not late, by how often they are renewed. Each set is in the order of renewals, so a round reads only the oldest
   * leases.
   */
  const timely = new Map<number, Set<Lease>>();
  const probing = new Map<string, Probing>();
  /** Silences that ended without a change of the boot signal. If a new boot id follows, the silence was a kexec. */
  const ended = new Map<string, { readonly bootId: string; readonly ms: number; readonly at: number }>();
  const afterReadingVms = createLateVms(runtime, ports.inventory, options.readPower);
  let nodes: readonly NodeView[] = [];
  let isResumed = false;
  /** When the current pause ends, or 0 during a round. A lease of a shorter duration may become late before that. */
  let pausesUntil = 0;

  const drop = (machine: string): void => {
    probing.delete(machine);
    probeTimers(runtime).delete(machine);
    evidence.suspects.delete(machine);
    watchesOf(ports).delete(machine);
  };

  const enqueue = (lease: Lease): void => {
    const everyMs = renewalMs(lease.node);
    if (lease.node.leaseRenewed !== undefined) timely.set(everyMs, (timely.get(everyMs) ?? new Set()).add(lease));
  };

  /** Keeps the leases from before a reload that have not changed since. Nobody has seen when the others were renewed. */
  const resume = (): void => {
    const { leases } = timers();
    const current = new Map(nodes.map(({ leaseRenewed, machine }) => [machine, leaseRenewed]));
    for (const lease of [...leases.values()].toSorted((a, b) => a.renewedAt - b.renewedAt)) {
      if (current.has(lease.machine) && current.get(lease.machine) === lease.node.leaseRenewed) enqueue(lease);
      else leases.delete(lease.machine);
    }
    isResumed = true;
  };

  const see = (machine: string, node: NodeView): void => {
    const { leases } = timers();
    const before = leases.get(machine);
    if (before && before.node.leaseRenewed === node.leaseRenewed) {
      if (node.ready !== "unknown" && node.bootID === before.node.bootID) before.node = node;
      return;
    }
    const seen = probing.get(machine)?.watch.seen;
    if (before && seen?.signalIs === "unmoved" && typeof seen.last?.bmc !== "string")
      ended.set(machine, { bootId: before.node.bootID, ms: longestSilenceMs(seen, clock.mono()), at: clock.mono() });
    drop(machine);
    evidence.late.delete(machine);
    const lease: Lease = { machine, node, renewedAt: clock.mono(), wasSeenRenewed: before !== undefined };
    leases.set(machine, lease);
    enqueue(lease);
    if (!before) return;
    for (const queue of timely.values()) queue.delete(before);
    timers().newestAt = lease.renewedAt;
  };

  /** The time until a lease is late; infinite while no other lease has been renewed `witnessMs` after it. */
  const leftMs = (lease: Lease | undefined): number =>
    lease && timers().newestAt - lease.renewedAt >= witnessMs(lease) ? lease.renewedAt + lateMs(lease.node) - clock.mono() : never;
  const untilLateMs = (): number => Math.min(...timely.values().map(([oldest]) => leftMs(oldest)));

  const onPicture = (picture: Picture, wake: () => void): void => {
    nodes = picture.nodes;
    if (!picture.reachable) {
      for (const machine of probing.keys()) drop(machine);
      for (const known of [timers().leases, probeTimers(runtime), timely, evidence.late]) known.clear();
      return;
    }
    if (!isResumed) resume();
    for (const node of picture.changed) if (node.machine !== undefined && ports.inventory.has(node.machine)) see(node.machine, node);
    if (pausesUntil === 0 || clock.mono() + untilLateMs() >= pausesUntil - tickMs) return;
    pausesUntil = 0;
    wake();
  };

  const takeLate = (): Lease[] => {
    const late: Lease[] = [];
    for (const queue of timely.values()) {
      for (const lease of queue) {
        if (leftMs(lease) > 0) break;
        queue.delete(lease);
        evidence.late.add(lease.machine);
        lease.isLate = true;
        if (clock.mono() - lease.renewedAt <= probeForMs) late.push(lease);
      }
    }
    return late;
  };

  const suspect = async (late: readonly Lease[], { each }: Round): Promise<void> => {
    const isCrowded = await findCrowded(nodes, evidence.late, { runtime, inventory: ports.inventory, limits });
    for (const machine of probing.keys()) if (isCrowded(machine)) drop(machine);
    await each(late, 8, async (lease) => {
      if (probing.size >= maxSuspects || isCrowded(lease.machine)) return;
      const suspicion = await suspicionOf(lease, nodes, options).catch(ignoreDeviceFailure);
      if (!suspicion || timers().leases.get(lease.machine) !== lease) return;
      const earlier = probeTimers(runtime).get(lease.machine);
      const watch = earlier?.seen.since === lease.renewedAt ? earlier : createWatch(clock.mono(), suspicion);
      // A reload may have changed the settings.
      watch.seen = { ...watch.seen, suspicion };
      probeTimers(runtime).set(lease.machine, watch);
      watchesOf(ports).set(lease.machine, watch);
      probing.set(lease.machine, { lease, watch, dueAt: 0 });
      evidence.suspects.set(lease.machine, suspectOf(lease.machine, watch, ports));
    });
  };

  const probe = async (machine: string, watch: LossWatch, signal: AbortSignal): Promise<void> => {
    // Once the run on another instance records its readings, ours compete with them for the BMC.
    const life = watch.isRecorded || isWorthStandingBy(watch) ? undefined : await ports.history.life(machine);
    if (life?.loss !== undefined && !watch.isRecorded) drop(machine);
    else await ifAnswered(() => readLost(machine, probeNeeds(watch), ports, signal), signal);
  };

  /** The round does not wait for probes, because a silent BMC must not delay the probes of other machines. */
  const startProbes = ({ track }: ControllerContext): void => {
    const now = clock.mono();
    for (const [machine, probed] of probing) {
      const silentMs = now - probed.lease.renewedAt;
      if (silentMs > probeForMs) {
        drop(machine);
        // A slow recovery may still be reading the machine.
        if (probed.watch.isRecorded) watchesOf(ports).set(machine, withoutSuspicion(probed.watch, now));
      } else if (now >= probed.dueAt) {
        probed.dueAt = Number.POSITIVE_INFINITY;
        void track("probe", (signal) => probe(machine, probed.watch, signal)).then(() => {
          probed.dueAt = now + probeIntervalMs(probed.watch, silentMs);
          const isProvenOff = earlyVerdict(probed.watch.seen, clock.mono()) === "off";
          if (isProvenOff && !probed.isProvenOff) options.onProvenOff();
          probed.isProvenOff = isProvenOff;
        });
      }
    }
  };

  const noteKexecs = async (): Promise<void> => {
    for (const [machine, { at, bootId, ms }] of ended) {
      const isNewBoot = (timers().leases.get(machine)?.node.bootID ?? bootId) !== bootId;
      if (isNewBoot)
        await evidence.change(machine, ({ calibration, ...rest }) =>
          calibration && ms > calibration.kexecMs ? { ...rest, calibration: { ...calibration, kexecMs: Math.round(ms) } } : undefined,
        );
      if (isNewBoot || clock.mono() - at > reportMs) ended.delete(machine);
    }
  };

  return {
    name: "late-leases",
    task: "probe machines whose lease is late",
    runsOn: "all",
    source: "late-leases",
    everyMs: tickMs,
    watch: ({ wake }) => options.cluster.watch((picture) => onPicture(picture, wake)),
    problems: async () => (isResumed ? findUnnoticedSilence(runtime, nodes, ports.inventory) : undefined),
    async reconcile(round: Round): Promise<number> {
      pausesUntil = 0;
      const late = takeLate();
      if (late.length > 0) options.onLate?.();
      const suspects = await afterReadingVms(late, round);
      if (suspects.length > 0) await suspect(suspects, round);
      startProbes(round);
      if (ended.size > 0) await noteKexecs();
      if (probing.size > 0) return Math.min(tickMs, probeEveryMs);
      const pauseMs = Math.max(tickMs, Math.min(untilLateMs(), ended.size > 0 ? reportMs / 4 : resyncMs));
      pausesUntil = clock.mono() + pauseMs;
      return pauseMs;
    },
  };
}
