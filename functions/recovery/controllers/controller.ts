import { type Cluster, isShuttingDown, type NodeView, type Picture } from "#adapters/cluster/port.ts";
import {
  type ControllerContext,
  clusterSeen,
  endLoss,
  endShed,
  type Incident,
  isAsleep,
  type Loss,
  nextRounds,
  nodeLostBefore,
  type ProblemSource,
  type Round,
  type Runs,
  type RuntimeContext,
  reportLosses,
  type SiteController,
  type Stop,
  stableId,
} from "#events";
import type { FailoverEvidence } from "../../shared/fleet/loss-evidence.ts";
import { createBootWatcher } from "./boot-watcher.ts";
import { hasServedSinceShed, isTakenAway } from "./expected-silence.ts";
import { createGapWatch } from "./gaps.ts";
import { leastGraceMs, noteGrace, shortGrace } from "./grace.ts";
import { createHeldNodes } from "./held-nodes.ts";
import { confirmMs, createLastHealthy } from "./last-healthy.ts";
import { openIncident } from "./open-incident.ts";
import { createReadyEvents } from "./ready-events.ts";
import { noteApiLost, noteGraceBegan } from "./unstable-api.ts";
import { lossTimers, noLossTimers, type Watched } from "./watched.ts";

/** How many unresponsive machines are checked at the same time. */
const atOnce = 16;
/** How soon an unresponsive machine is checked again: `heldMs` while a run works on it, `wantedOffMs` when it is meant to be off. */
const heldMs = 3000;
const wantedOffMs = 60_000;

/** The controller that detects lost (unresponsive) machines. */
export interface LossWatcher extends SiteController {
  /** Checks for losses now, because there is new evidence. */
  wake(): void;
}

/**
 * Turns the state of the cluster into events: `node-lost` for a machine that was seen healthy and then disappeared (Ready is unknown and
 * its lease is not renewed), `node-sick`, `node-ready`, and `node-lost-before` for a machine that was never seen healthy. After this
 * process could not see the cluster (it has just started, the API did not answer, the process was stopped, or a clock jumped), no machine
 * counts as lost for the startup delay. A reload does not start a startup delay.
 *
 * The store records which machines were healthy, so a machine that dies while Lightsout restarts is reported as lost too. If no process
 * watched for 15 minutes, the recovery needs approval.
 */
export function recoveryController(options: {
  cluster: Cluster;
  runtime: RuntimeContext;
  runs: Runs;
  graceMs: number;
  /** If set, a machine that is proven off counts as lost before its Node is Unknown. */
  evidence?: FailoverEvidence | undefined;
  /** The shortest pause between two checks for losses. Default 1 second. */
  tickMs?: number;
  /** The problems of the cluster, from `findInCluster`. They may depend only on the store and the Nodes. */
  problems?: ProblemSource;
}): LossWatcher {
  const { cluster, runtime, tickMs = 1000 } = options;
  const { clock, bus, log } = runtime;
  const graceMs = Math.max(options.graceMs, leastGraceMs);
  const tooShort = shortGrace(options.graceMs);
  if (tooShort) log.note("warn", `${tooShort.seen}. ${tooShort.todo}`);
  const source = `lightsout/${runtime.site}/cluster`;
  const keepHolds = createHeldNodes(runtime.settings);
  const noteBoots = createBootWatcher(runtime, options.runs);
  /** Replaced by the timers from before a reload when the first picture arrives. */
  let timers = noLossTimers();
  const stop = new AbortController();
  const readyEvents = createReadyEvents(options, source, stop.signal);
  const lastHealthy = createLastHealthy(runtime, (machine) => timers.watched.get(machine)?.healthyAt ?? 0, stop.signal);
  let picture: Picture = { reachable: false, nodes: [], changed: [] };
  let hasSeenNodes = false;
  let baselined = false;

  let context: ControllerContext | undefined;
  const track = (key: string, work: Promise<unknown> | undefined): void => void (work && context?.track(key, () => work));

  const gaps = createGapWatch(clock, graceMs, tickMs);
  let isResting = false;
  const endRest = (): void => {
    if (isResting) context?.wake();
    isResting = false;
  };

  const onPicture = (next: Picture) => {
    if (gaps.find()) endRest();
    else gaps.reset();
    timers = lossTimers(runtime);
    if (!next.reachable) noteApiLost(runtime);
    if (!next.reachable || (!hasSeenNodes && gaps.isGapSince(timers.lookedAt))) timers.seeingSince = undefined;
    timers.lookedAt = clock.mono();
    if (next.reachable !== picture.reachable) reachability(next);
    picture = next;
    track("holds", keepHolds(next));
    if (!next.reachable) return;
    if (!hasSeenNodes) forgetRemoved(next);
    for (const node of next.changed) if (node.machine !== undefined) see(node.machine, node);
    hasSeenNodes = true;
    if (readyEvents.hasReturns()) track("returns", readyEvents.reportReturns());
    if (lastHealthy.hasUnsaved()) endRest();
  };

  const reachability = (next: Picture) => {
    const detail = next.reachable
      ? "the Kubernetes API is reachable"
      : "the Kubernetes API is not responding, so failure detection is paused";
    log.note(next.reachable ? "info" : "warn", detail);
    track(
      "reachability",
      bus.publish(clusterSeen, { reachable: next.reachable, detail }, { id: stableId("seen", runtime.worker(), clock.now()), source }),
    );
    if (timers.seeingSince !== undefined) showGrace(timers.seeingSince);
    else if (next.reachable) beginGrace();
  };

  /** Starts the startup delay. Any machine may have been alive until now, so every lease counts as just renewed. */
  const beginGrace = () => {
    timers.seeingSince = clock.mono();
    for (const watched of timers.watched.values()) watched.renewedAt = timers.seeingSince;
    showGrace(timers.seeingSince);
  };

  /** After a reload, the startup delay continues with the length that is configured now. */
  const showGrace = (beganAt: number) => {
    endRest();
    noteGraceBegan(runtime, beganAt, graceMs);
    const since = Math.round(clock.now() - (clock.mono() - beganAt));
    if (since + graceMs > clock.now()) track("grace", noteGrace(runtime.store, { since, until: since + graceMs }));
  };

  /** A reload may have removed machines, or given them other Nodes. */
  const forgetRemoved = ({ nodes }: Picture) => {
    const names = new Map(nodes.map(({ machine, name }) => [machine, name]));
    for (const [machine, { node }] of timers.watched) if (names.get(machine) !== node.name) timers.watched.delete(machine);
  };

  const see = (machine: string, node: NodeView) => {
    track("boots", noteBoots(machine, node, clock.mono() - (timers.seeingSince ?? clock.mono())));
    const before = timers.watched.get(machine);
    const renewed = before !== undefined && node.leaseRenewed !== before.node.leaseRenewed;
    const watched: Watched = before ?? {
      machine,
      node,
      renewedAt: clock.mono(),
      healthyAt: 0,
      ready: "missing",
      settled: false,
      checkAt: 0,
    };
    const hasReported = node.ready !== "unknown" && (node.ready !== watched.ready || node.bootID !== watched.node.bootID);
    if (renewed || hasReported) Object.assign(watched, { renewedAt: clock.mono(), wasExcused: false });
    if (isShuttingDown(node) || (renewed && node.ready !== "unknown")) watched.isAnnounced = isShuttingDown(node);
    // A kubelet that has just reported Ready is alive, even if the machine is lost before it renews its lease.
    const isBack = before !== undefined && before.ready !== "true";
    if (node.ready === "true" && (renewed || isBack)) {
      watched.healthyAt = clock.now();
      watched.settled = false;
      watched.checkAt = 0;
      if (watched.loss?.returned === false) {
        watched.loss = { ...watched.loss, returned: true };
        // This is a return even if the Node was never seen other than Ready, as when it was deleted and created again.
        watched.ready = "missing";
      }
      lastHealthy.saw(machine);
    }
    watched.node = node;
    if (!before) timers.watched.set(machine, watched);
    const isSame = node.ready === watched.ready;
    // The controller from before a reload may have stopped before it published the last change, so the first picture publishes it again.
    if (isSame && (hasSeenNodes || !before)) return;
    watched.ready = node.ready;
    endRest();
    track("readiness", readyEvents.changed(machine, node, before === undefined || isSame));
  };

  const isProvenOff = (machine: string): boolean => options.evidence?.suspects.get(machine)?.verdict() === "off";

  /** When an unresponsive machine is due for a check. Infinite if the machine responds, or if its loss is settled. */
  const dueAt = (watched: Watched): number =>
    !watched.settled && (watched.node.ready === "unknown" || isProvenOff(watched.machine))
      ? Math.max(watched.renewedAt + leastGraceMs, watched.checkAt)
      : Number.POSITIVE_INFINITY;

  /**
   * The pause until the next round has work. Unpublished returns and unsaved records are retried every tick, because nothing signals when
   * they can succeed.
   */
  const untilDueMs = (): number => {
    if (readyEvents.hasReturns() || lastHealthy.hasUnsaved()) return tickMs;
    let next = baselined ? Number.POSITIVE_INFINITY : 0;
    for (const watched of timers.watched.values()) next = Math.min(next, dueAt(watched));
    const graceEnd = (timers.seeingSince ?? Number.POSITIVE_INFINITY) + graceMs;
    return Math.max(tickMs, Math.min(Math.max(next, graceEnd) - clock.mono(), gaps.restMs, confirmMs));
  };

  const findLosses = async ({ each }: Round) => {
    if (readyEvents.hasReturns()) await readyEvents.reportReturns();
    await lastHealthy.remember();
    if (timers.seeingSince === undefined || clock.mono() - timers.seeingSince < graceMs) return;
    const losses: Loss[] = [];
    const check = async (watched: Watched) => {
      const incident = await lossOf(watched.machine, watched);
      if (incident) losses.push({ incident, returned: hasReturned(watched, incident) });
    };
    const due = timers.watched.values().filter((watched) => dueAt(watched) <= clock.mono());
    await each([...due], atOnce, check);
    // Settle a machine only after its loss is stored. If the store refuses the loss, the next check reports it again.
    if (losses.length > 0) {
      const reported = await reportLosses(runtime, options.runs, losses);
      for (const { incident } of losses) {
        const watched = timers.watched.get(incident.machine);
        if (watched && reported.has(incident.machine))
          Object.assign(watched, { settled: true, loss: { incident: incident.id, returned: false } });
      }
    }
    if (!baselined) {
      await nextRounds(runtime, options.runs);
      baselined = true;
    }
  };

  /** Returns the incident of an unresponsive machine; `undefined` if the machine does not count as lost, or not yet. */
  const lossOf = async (machine: string, watched: Watched): Promise<Incident | undefined> => {
    const entry = await runtime.ledger.of(machine);
    // The power failure no longer explains this silence. The guard `battery` still keeps the recovery from starting on an empty battery.
    if (await hasServedSinceShed(entry, watched, runtime)) {
      await runtime.ledger.change(machine, endShed);
      return undefined;
    }
    const { asleep, before: underWay, by = "somebody", since = "", switched, want, why = "no reason given" } = entry;
    if (want === "off") {
      // A waking machine counts as asleep until it is in service, but nobody has requested that it be off, so it is not logged.
      if (watched.checkAt === 0 && !asleep) log.note("info", `${machine} is down on purpose: ${by} requested power off (${why})`);
      watched.wasExcused = true;
      watched.checkAt = clock.mono() + (underWay ? heldMs : wantedOffMs);
      // While a run is still switching the machine off, the request may be withdrawn, so store nothing yet.
      if (!underWay && lastHealthy.has(machine)) await lastHealthy.noteOffOnRequest(machine);
      return undefined;
    }
    // A power-on request may arrive before any Lightsout instance has seen the machine off.
    const wasOff = underWay?.want === "off" && !underWay.before && watched.healthyAt <= Date.parse(since);
    if (wasOff || isAsleep(underWay) || (underWay && lastHealthy.isOffOnRequest(machine)) || (await isTakenAway(watched, runtime))) {
      watched.wasExcused = true;
      watched.checkAt = clock.mono() + heldMs;
      return undefined;
    }
    // The picture may be out of date, and a run may just have brought the machine back, so read the Node again.
    const now = await cluster.node(machine);
    const isEarly = now !== undefined && now.ready !== "unknown";
    if (isEarly && !(isProvenOff(machine) && now.leaseRenewed === watched.node.leaseRenewed)) return undefined;
    if (watched.healthyAt === 0 && !lastHealthy.has(machine)) {
      await neverHealthy(machine);
      watched.settled = true;
      return undefined;
    }
    const known = await runtime.incidents.of(machine);
    // An open incident that did not record this lease is no evidence that the Node's Ready condition is stale.
    if (isEarly && known?.state === "open" && known.lastLease !== now.leaseRenewed) return undefined;
    const returned = known?.state === "open" && hasReturned(watched, known);
    // This loss is already reported, or an operator has ended its recovery. `roundsController` does the rest.
    if (known?.state === "open" && !returned && (known.ended || watched.healthyAt === 0)) {
      watched.settled = true;
      return undefined;
    }
    if (known?.state === "open" && known.ended) await endLoss(runtime, machine);
    const opened = await openIncident(watched, { doubt: lastHealthy.doubtOf(machine), switchedAt: switched?.at }, options);
    // If the machine returns before its Node is Unknown, the Ready condition never changes. So queue the return that ends the incident now;
    // it is held back until the lease is renewed.
    if (isEarly && watched.ready === "true") await readyEvents.changed(machine, watched.node, false);
    if (opened.ended) watched.settled = true;
    return opened.ended ? undefined : opened;
  };

  /**
   * Whether the machine was seen healthy since this process first saw the incident in its current state. When an operator ends the
   * recovery, that state changes and the result starts again at `false`.
   */
  const hasReturned = (watched: Watched, { ended, id }: Incident): boolean => {
    const incident = ended ? `${id} ended` : id;
    if (watched.loss?.incident !== incident) watched.loss = { incident, returned: false };
    return watched.loss.returned;
  };

  const neverHealthy = async (machine: string) => {
    if ((await runtime.incidents.of(machine))?.state === "open") return;
    const reason = "it stopped responding before Lightsout ever saw it healthy, so it is not recovered automatically";
    await bus.publish(nodeLostBefore, { machine, reason }, { id: stableId("before", machine, runtime.worker()), source });
    log.note("warn", `${machine}: ${reason}`);
  };

  return {
    name: "recovery",
    task: "detect lost machines",
    runsOn: "all",
    source: "cluster",
    isDerived: true,
    ...(options.problems && { problems: options.problems }),
    isCritical: true,
    everyMs: tickMs,
    firstAfterMs: tickMs,
    // A longer pause before a retry would look as if this process had been stopped.
    retryMs: tickMs,
    async watch(given: ControllerContext): Promise<Stop> {
      context = given;
      given.signal.onabort = () => stop.abort();
      const unwatch = await cluster.watch(onPicture);
      gaps.reset();
      return unwatch;
    },
    wake: () => context?.wake(),
    async reconcile(round: Round): Promise<number> {
      isResting = false;
      const gap = gaps.find();
      if (gap && timers.seeingSince !== undefined) {
        beginGrace();
        log.note("warn", `${gap === "stopped" ? "this process was stopped" : "the clock was changed"}: the startup delay restarts`);
      }
      gaps.reset();
      timers.lookedAt = clock.mono();
      try {
        await findLosses(round);
      } finally {
        // A slow response must not count as a stop of this process.
        gaps.reset();
      }
      const pauseMs = untilDueMs();
      isResting = pauseMs > tickMs;
      return pauseMs;
    },
  };
}
