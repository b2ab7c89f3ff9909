import type { NodeView } from "#adapters/cluster/port.ts";
import {
  builtinTypeOf,
  type Controller,
  fencedNodeBooted,
  type LedgerEntry,
  maxClockSkewMs,
  minuteMs,
  nodeReturnedLate,
  outcomeOfRun,
  type RunSummary,
  type Runs,
  type RuntimeContext,
  recordChanges,
  resyncMs,
  stableId,
  withRest,
  withTimeout,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { trustNow } from "../../shared/fleet/restrictions.ts";
import { isServing, nodeWithGpus } from "../../shared/probes/gpus-offered.ts";
import { createPodsProbe } from "../../shared/probes/takes-pods.ts";
import { judgeTalos } from "../../shared/probes/talos-health.ts";
import { heldByNode, holdText } from "../../shared/rules/holds.ts";
import { isReporting, whyNotReturned } from "../probes/late-return.ts";
import { type EndedRun, readEndedRun, setBy } from "./ended-runs.ts";

const atOnce = 16;
const talosReadMs = 20_000;

/** The pause after each attempt that has left the machine out of service. The last one repeats. */
const pausesMs = [minuteMs, 5 * minuteMs, 30 * minuteMs, 120 * minuteMs, 720 * minuteMs];

/**
 * The run that has left a machine out of service. `lightsout release` ends a hold and a quarantine together, so a cordon or taint without a
 * quarantine counts too.
 */
function leftBy(entry: LedgerEntry): string | undefined {
  const { quarantine, want } = entry;
  if (quarantine) return quarantine.after === "guard" ? undefined : quarantine.run;
  return want === "off" ? undefined : (setBy(entry, "cordon") ?? setBy(entry, "out-of-service-taint"));
}

/**
 * Whether the machine's return finishes this run's work. A return ends only a quarantine that a timeout has caused; any other quarantine
 * needs an operator.
 */
const awaitsReturn = ({ hasFailedCheck, isRecovery, onlySwitches, timedOutAt }: EndedRun, { quarantine }: LedgerEntry): boolean =>
  timedOutAt ? onlySwitches : isRecovery && !hasFailedCheck && !quarantine;

/**
 * The event id of a request for the machine to be on that was only partly completed. Its run may have left neither a mark nor a quarantine.
 */
const unfinishedOrder = ({ event, partly, quarantine, want }: LedgerEntry): string | undefined =>
  want === "on" && partly !== undefined && !quarantine ? event : undefined;

/** Whether a fenced machine reports again with its old boot id. A Ready condition from before the run ended may just be stale. */
function hasOutlivedFence({ endedAt, noted }: EndedRun, node: NodeView | undefined): boolean {
  if (!isReporting(node) || !node.outOfService || node.bootID !== noted.bootBefore) return false;
  return node.readySince === undefined || Date.parse(node.readySince) > endedAt;
}

/**
 * What the returning machine is compared with. Unless the Node is tainted, no new boot id is required if the run neither switched the
 * machine nor was a recovery that timed out, or if the Node was already Ready in its new boot.
 */
function expectedOf({ hasSwitched, isRecovery, noted, timedOutAt }: EndedRun, node: NodeView): EndedRun["noted"] {
  const wasReady = timedOutAt === "talos" || timedOutAt === "pods";
  const needsBoot = !wasReady && (hasSwitched || (isRecovery && timedOutAt !== undefined));
  return needsBoot || node.outOfService ? noted : { ...noted, bootBefore: null };
}

/** Whether the machine still lacks what the run gave up waiting for after its boot. An attempt would only time out again. */
async function isStillLate({ noted: { daemonSets, machine }, timedOutAt }: EndedRun, ports: Ports, signal: AbortSignal): Promise<boolean> {
  if (timedOutAt === "gpus") return !isServing(machine, await nodeWithGpus(machine, ports, signal), ports);
  if (timedOutAt === "talos") return !(await judgeTalos(machine, ports, withTimeout(signal, talosReadMs))).isBack;
  if (timedOutAt !== "pods") return false;
  return (await createPodsProbe(machine, Object.fromEntries(daemonSets.map((name) => [name, null])), ports, 0)(signal)) !== null;
}

const isAttempt = ({ event }: RunSummary): boolean => builtinTypeOf(event) === nodeReturnedLate.type;

/**
 * Whether an operator has ended a `late-return` attempt, or a run has found a fault. The runs must be checked, because a quarantine records
 * only its first cause.
 */
function needsPerson(run: RunSummary): boolean {
  const { code, status } = outcomeOfRun(run) ?? {};
  if (code === "check-failed") return true;
  return isAttempt(run) ? status === "cancelled" || status === "denied" : code === "rolled-back";
}

/**
 * Removes what ended runs have left on machines that are back. It starts `late-return` after a recovery, wake or restart, and `untaint` for
 * a machine that has booted but must stay cordoned. Meanwhile it keeps the reason of a quarantine current, so that no view shows a returned
 * machine as unresponsive.
 */
export function lateReturnsController(runtime: RuntimeContext, runs: Runs, ports: Ports): Controller {
  const { bus, claims, clock, ledger, picture, settings, site } = runtime;
  const { cluster, inventory } = ports;
  /** The ended runs by id, cached so that the journal of a finished run is read only once. */
  const known = new Map<string, EndedRun | "open" | undefined>();
  /** The runs of unfinished requests, by event. */
  const orders = new Map<string, string | undefined>();
  /** For each run that has left a taint, the boot id for which `untaint` was last started. */
  const untainted = new WeakMap<EndedRun, string>();

  const ended = async (machine: string, run: string | undefined): Promise<EndedRun | undefined> => {
    if (run === undefined) return undefined;
    if (!known.has(run) || known.get(run) === "open") known.set(run, await readEndedRun(machine, run, runs, runtime));
    const found = known.get(run);
    return found === "open" ? undefined : found;
  };
  /** The run whose work the machine's return would finish. */
  const unfinishedRun = async (entry: LedgerEntry): Promise<EndedRun | undefined> => {
    const { machine, since = "" } = entry;
    const order = unfinishedOrder(entry);
    if (order !== undefined && !orders.has(order)) {
      const recent = await runs.since(Date.parse(since) - maxClockSkewMs, machine);
      orders.set(
        order,
        recent.find((run) => run.event.id === order && runtime.specs.some(({ aim, id }) => id === run.function && aim))?.run,
      );
    }
    const candidates = [await ended(machine, leftBy(entry)), await ended(machine, order && orders.get(order))];
    return candidates.find((run) => run && awaitsReturn(run, entry));
  };
  const isObserved = async (machine: string): Promise<boolean> => (await trustNow(machine, settings, inventory)).set === "observe";

  /** A reason other than this run for which the machine must stay out of service. */
  const otherCause = async (run: EndedRun, entry: LedgerEntry, node: NodeView): Promise<string | undefined> => {
    const { asleep, machine, oldEtcd, want } = entry;
    // A machine counts as asleep until its wake is verified.
    if ((want === "off" && !asleep) || oldEtcd) return "it is meant to be off";
    if (setBy(entry, "half-installed")) return "it is only partly installed";
    const flash = await ports.restrictions.flashes.of(machine);
    if (setBy(entry, "pending-upgrade") ?? flash?.running ?? flash?.boot) return "it has an unfinished update";
    const cordoning = await ended(machine, setBy(entry, "cordon"));
    // An operator who requests a power-on or a restart wants the machine in service, so that run may remove the cordon of any run that only
    // switches power. Nobody requests a recovery, so it may remove only a recovery's cordon.
    if (cordoning && !(run.isRecovery ? cordoning.isRecovery : cordoning.onlySwitches)) return `${cordoning.function} has cordoned it`;
    const hold = await settings.holdOn(inventory.machine(machine), clock.now());
    return hold ? `it is ${holdText(hold)}` : heldByNode(node, clock.now());
  };

  const obstacle = async (recovery: EndedRun, entry: LedgerEntry, node: NodeView): Promise<string | undefined> => {
    const { machine } = entry;
    const expected = expectedOf(recovery, node);
    const why = (await otherCause(recovery, entry, node)) ?? (await whyNotReturned(expected, node, ports));
    if (why !== undefined) return why;
    if (await isObserved(machine)) return "its trust is observe";
    if (node.outOfService) return undefined;
    // Without a new boot id, only the end of the incident shows that Ready is not stale.
    if (node.ready !== "true" || (expected.bootBefore === null && (await ports.history.loss(machine)))) return "its Node is not Ready";
    const serves = isServing(machine, await nodeWithGpus(machine, ports, undefined), ports);
    return serves ? undefined : `it is not Ready with ${inventory.machine(machine).gpus} GPUs`;
  };

  /** Starts a `late-return` run if one is due. Returns why none can start, or `undefined` if one is running now. */
  const attempt = async ({ endedAt, run: recovery }: EndedRun, expected: EndedRun["noted"]): Promise<string | undefined> => {
    const { machine } = expected;
    const recent = await runs.since(endedAt - maxClockSkewMs, machine);
    const source = `lightsout/${site}/late-returns/${recovery}`;
    const later = recent.filter((run) => (isAttempt(run) ? run.event.source === source : Date.parse(run.startedAt) > endedAt));
    const attempts = later.filter(isAttempt);
    if (attempts.some(({ status }) => status !== "finished")) return undefined;
    const [last] = attempts;
    const pauseMs = pausesMs[Math.min(attempts.length, pausesMs.length) - 1] ?? 0;
    const isLateAgain = last !== undefined && (await ended(machine, last.run))?.timedOutAt !== undefined;
    // An attempt that has only timed out has found no fault, and neither have the attempts before it.
    const faulty = later.find((run) => needsPerson(run) && (!isAttempt(run) || (run === last && !isLateAgain)));
    const blocking = faulty ?? (last && clock.now() < Date.parse(last.updatedAt) + pauseMs ? last : undefined);
    if (blocking) return `${blocking.function} did not return it to service (${blocking.reason})`;
    const holder = await claims.holder(machine);
    if (holder) return `${holder.function} is working on it`;
    await bus.publish(nodeReturnedLate, { ...expected, recovery }, { id: stableId("late-return", last?.run ?? recovery), source });
    return undefined;
  };

  /** Starts `untaint`, once for each boot. If that fails, the taint stays on the attention list. */
  const removeTaint = async (entry: LedgerEntry, node: NodeView): Promise<void> => {
    const { machine, quarantine } = entry;
    const fencing = node.outOfService ? await ended(machine, setBy(entry, "out-of-service-taint")) : undefined;
    const bootBefore = fencing?.noted.bootBefore;
    if (!bootBefore || untainted.get(fencing) === node.bootID || quarantine?.after === "guard") return;
    if (await whyNotReturned({ machine, bootBefore, systemBefore: null }, node, ports)) return;
    if ((await isObserved(machine)) || (await claims.holder(machine))) return;
    const about = { id: stableId("untaint", fencing.run, node.bootID), source: `lightsout/${site}/late-returns` };
    await bus.publish(fencedNodeBooted, { machine, bootBefore }, about);
    untainted.set(fencing, node.bootID);
  };

  /** The runs that the entry names. */
  const runsOf = (entry: LedgerEntry): (string | undefined)[] => [
    leftBy(entry),
    setBy(entry, "cordon"),
    setBy(entry, "out-of-service-taint"),
    orders.get(unfinishedOrder(entry) ?? ""),
  ];

  /** Checks one machine. Returns whether it needs more rounds, because a change of its Node could still end a mark or a quarantine. */
  const check = async (entry: LedgerEntry, node: NodeView | undefined, signal: AbortSignal): Promise<boolean> => {
    const { machine, quarantine } = entry;
    const run = await unfinishedRun(entry);
    if (!run) {
      if (isReporting(node)) await removeTaint(entry, node);
      return setBy(entry, "out-of-service-taint") !== undefined || runsOf(entry).some((id) => known.get(id ?? "") === "open");
    }
    let { reason } = run;
    if (isReporting(node) && !(await isStillLate(run, ports, signal))) {
      const blocked = await obstacle(run, entry, node);
      if (blocked !== undefined) await removeTaint(entry, node);
      const why = blocked ?? (await attempt(run, expectedOf(run, node)));
      reason = `it is back after its ${run.isRecovery ? "recovery" : `${run.function} run`} timed out, ${why === undefined ? "and is being verified" : `but ${why}`}`;
    }
    if (!quarantine || reason === quarantine.reason) return true;
    if (hasOutlivedFence(run, node)) await ports.history.evidence.disprove(machine);
    await ledger.change(machine, (now) => (now.quarantine?.run === run.run ? { ...now, quarantine: { ...now.quarantine, reason } } : now));
    return true;
  };

  return withRest(
    { clock, inputs: [recordChanges(picture, { ledger: true })] },
    {
      name: "late-returns",
      task: "return late machines to service",
      runsOn: "leader",
      everyMs: 30_000,
      async reconcile({ each, signal }): Promise<number | undefined> {
        const seen = cluster.seen();
        if (!seen?.reachable) return undefined;
        const entries = [...(await picture.records<LedgerEntry>("ledger")).values()]
          .map(({ value }) => value)
          .filter(
            (entry) => (leftBy(entry) ?? setBy(entry, "out-of-service-taint") ?? unfinishedOrder(entry)) && inventory.has(entry.machine),
          );
        const named = new Set(entries.flatMap(runsOf));
        const ordered = new Set(entries.map(unfinishedOrder));
        for (const order of orders.keys()) if (!ordered.has(order)) orders.delete(order);
        for (const run of known.keys()) if (!named.has(run)) known.delete(run);
        if (entries.length === 0) return resyncMs;
        const nodes = cluster.index?.()?.byMachine ?? new Map(seen.nodes.map((node) => [node.machine, node]));
        let settled = 0;
        await each(entries, atOnce, async (entry) => {
          if (!(await check(entry, nodes.get(entry.machine), signal))) settled += 1;
        });
        return settled === entries.length ? resyncMs : undefined;
      },
    },
  );
}
