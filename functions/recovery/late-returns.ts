import type { NodeView } from "#adapters/cluster/port.ts";
import {
  builtinTypeOf,
  type Controller,
  type Entry,
  isRecovery,
  type LedgerEntry,
  maxClockSkewMs,
  nodeReturnedLate,
  type Obligation,
  outcomeOfRun,
  type RunSummary,
  type Runs,
  type RuntimeContext,
  readJournal,
  recordChanges,
  resyncMs,
  stableId,
  withRest,
} from "#events";
import type { Ports } from "../define.ts";
import { trustNow } from "../fleet/restrictions.ts";
import { isServing, nodeWithGpus } from "../gpus/offered.ts";
import { isReporting, type TimedOutRecovery, whyNotReturned } from "../probes/late-return.ts";
import { heldByNode, holdText } from "../rules/holds.ts";
import { bootIdIn, readySteps, systemIn } from "../rules/journals.ts";

/** A recovery that timed out, and the reason of its quarantine while the machine is away. */
interface Awaited {
  readonly timedOut: TimedOutRecovery;
  readonly reason: string;
  readonly endedAt: number;
}

const atOnce = 16;
const minuteMs = 60_000;

/** The pause after each attempt that has left the machine quarantined. The last one repeats. */
const pausesMs = [minuteMs, 5 * minuteMs, 30 * minuteMs, 120 * minuteMs, 720 * minuteMs];

const isReadyTimeout = (entry: Entry): boolean =>
  entry.is === "done" && entry.timedOut === true && entry.step.endsWith(readySteps.returned);

/** The run that has left a machine out of service. `lightsout release` ends a hold and a quarantine together, so marks alone count too. */
function leftBy({ left, quarantine, want }: LedgerEntry): string | undefined {
  if (quarantine) return quarantine.after === "guard" ? undefined : quarantine.run;
  if (!left || want === "off") return undefined;
  const markOf = (kind: Obligation["kind"]): Obligation | undefined => left.obligations.find((mark) => mark.kind === kind);
  const mark = markOf("cordon") ?? markOf("out-of-service-taint");
  return mark && (mark.run ?? left.run);
}

/** `undefined` unless the run is a recovery that gave up waiting for its machine, or that has not ended yet. */
async function readAwaited(machine: string, id: string, runs: Runs, { store }: RuntimeContext): Promise<Awaited | "open" | undefined> {
  const run = await runs.get(id, machine);
  if (!run || !isRecovery(builtinTypeOf(run.event))) return undefined;
  const { entries } = await readJournal(store, run.subject);
  const end = entries.at(-1);
  if (end?.is !== "finished") return "open";
  if (!(end.code === "not-booted" || entries.some(isReadyTimeout))) return undefined;
  return {
    timedOut: { machine, recovery: run.run, bootBefore: bootIdIn(entries), systemBefore: systemIn(entries) },
    reason: `${run.function} ended with status ${end.status}: ${end.reason}`,
    endedAt: end.at,
  };
}

/** Whether the boot that was proven off reports again. A Ready condition from before the timeout may only be stale. */
function hasOutlivedFence({ endedAt, timedOut }: Awaited, node: NodeView | undefined): boolean {
  if (!isReporting(node) || !node.outOfService || node.bootID !== timedOut.bootBefore) return false;
  return node.readySince === undefined || Date.parse(node.readySince) > endedAt;
}

const isAttempt = ({ event }: RunSummary): boolean => builtinTypeOf(event) === nodeReturnedLate.type;

/** Whether a person has ended an attempt, or another run has found a fault. A quarantine records only its first cause. */
function needsPerson(run: RunSummary): boolean {
  const { code, status } = outcomeOfRun(run) ?? {};
  return isAttempt(run) ? status === "cancelled" || status === "denied" : code === "check-failed" || code === "rolled-back";
}

/**
 * Starts `late-return` for machines that are back after their recovery timed out. Until that succeeds, it keeps the reason of the
 * quarantine current, so that no view calls such a machine silent.
 */
export function lateReturnsController(runtime: RuntimeContext, runs: Runs, ports: Ports): Controller {
  const { bus, claims, clock, ledger, picture, settings, site } = runtime;
  const { cluster, inventory } = ports;
  /** By run. The journal of a finished run is read once. */
  const known = new Map<string, Awaited | "open" | undefined>();

  const obstacle = async (
    timedOut: TimedOutRecovery,
    node: NodeView,
    { left, oldEtcd, want }: LedgerEntry,
  ): Promise<string | undefined> => {
    const { machine } = timedOut;
    if (want === "off" || oldEtcd) return "it is meant to be off";
    if (left?.obligations.some(({ kind }) => kind === "half-installed")) return "it is only partly installed";
    const hold = await settings.holdOn(inventory.machine(machine), clock.now());
    const why = hold ? `it is ${holdText(hold)}` : (heldByNode(node, clock.now()) ?? (await whyNotReturned(timedOut, node, ports)));
    if (why !== undefined) return why;
    if ((await trustNow(machine, settings, inventory)).set === "observe") return "its trust is observe";
    if (node.outOfService || isServing(machine, await nodeWithGpus(machine, ports, undefined), ports)) return undefined;
    return node.ready === "true" ? `it is not Ready with ${inventory.machine(machine).gpus} GPUs` : "its Node is not Ready";
  };

  /** Starts an attempt if one is due. Otherwise returns why not. */
  const attempt = async ({ endedAt, timedOut }: Awaited): Promise<string | undefined> => {
    const { machine, recovery } = timedOut;
    const recent = await runs.since(endedAt - maxClockSkewMs, machine);
    const source = `lightsout/${site}/late-returns/${recovery}`;
    const later = recent.filter((run) => (isAttempt(run) ? run.event.source === source : Date.parse(run.startedAt) > endedAt));
    const attempts = later.filter(isAttempt);
    if (attempts.some(({ status }) => status !== "finished")) return undefined;
    const [last] = attempts;
    const pauseMs = pausesMs[Math.min(attempts.length, pausesMs.length) - 1] ?? 0;
    const blocking = later.find(needsPerson) ?? (last && clock.now() < Date.parse(last.updatedAt) + pauseMs ? last : undefined);
    if (blocking) return `${blocking.function} did not return it to service (${blocking.reason})`;
    const holder = await claims.holder(machine);
    if (holder) return `${holder.function} is working on it`;
    await bus.publish(nodeReturnedLate, timedOut, { id: stableId("late-return", last?.run ?? recovery), source });
    return undefined;
  };

  const check = async (entry: LedgerEntry, run: string, node: NodeView | undefined): Promise<void> => {
    const { machine, quarantine } = entry;
    if (!known.has(run) || known.get(run) === "open") known.set(run, await readAwaited(machine, run, runs, runtime));
    const awaited = known.get(run);
    if (!awaited || awaited === "open") return;
    let { reason } = awaited;
    if (isReporting(node)) {
      const why = (await obstacle(awaited.timedOut, node, entry)) ?? (await attempt(awaited));
      reason = `it is back after its recovery timed out, ${why === undefined ? "and is being verified" : `but ${why}`}`;
    }
    if (!quarantine || reason === quarantine.reason) return;
    if (hasOutlivedFence(awaited, node)) await ports.history.evidence?.disprove(machine);
    await ledger.change(machine, (now) => (now.quarantine?.run === run ? { ...now, quarantine: { ...now.quarantine, reason } } : now));
  };

  return withRest(
    { clock, inputs: [recordChanges(picture, { ledger: true })] },
    {
      name: "late-returns",
      task: "return late machines to service",
      runsOn: "leader",
      everyMs: 30_000,
      async reconcile({ each }): Promise<number | undefined> {
        const seen = cluster.seen();
        if (!seen?.reachable) return undefined;
        const byRun = new Map<string, LedgerEntry>();
        for (const { value } of (await picture.records<LedgerEntry>("ledger")).values()) {
          const run = leftBy(value);
          if (run !== undefined && inventory.has(value.machine)) byRun.set(run, value);
        }
        for (const run of known.keys()) if (!byRun.has(run)) known.delete(run);
        if (byRun.size === 0) return resyncMs;
        const nodes = cluster.index?.()?.byMachine ?? new Map(seen.nodes.map((node) => [node.machine, node]));
        await each([...byRun], atOnce, ([run, entry]) => check(entry, run, nodes.get(entry.machine)));
        return byRun.keys().every((run) => known.has(run) && !known.get(run)) ? resyncMs : undefined;
      },
    },
  );
}
