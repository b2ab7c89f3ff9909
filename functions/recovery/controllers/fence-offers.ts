import {
  builtinTypeOf,
  type Controller,
  type Incident,
  isBlocked,
  isRecoveryReplaced,
  type ManualFence,
  minuteMs,
  nodeLost,
  powerCycle,
  powerOnRequested,
  powerRecord,
  type RunSummary,
  type Runs,
  type RuntimeContext,
  readJournal,
  recordChanges,
  recoveryRequested,
  resyncMs,
  reviveRequested,
  startConfirmedRound,
  withRest,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { readLoss } from "../../shared/probes/judged-loss.ts";
import { graceMsOf } from "../../shared/probes/watcher.ts";
import { chanceToReturn, fieldsOf, hostWait, lastFinding, nothingAnswers, plugInWait } from "../../shared/rules/journals.ts";
import { isCutByOutlets } from "../../shared/rules/mains.ts";
import { type Attempt, type Cause, fenceOffer, hasJustGoneSilent, isApproved, whyNoProof } from "../probes/fence-offer.ts";
import { createStuckPodsReader, ifQuick } from "../probes/manual-fence.ts";

const atOnce = 16;

/** The runs that a manual fence may replace. They only try to bring the machine back. */
const replaceable: readonly string[] = [nodeLost, recoveryRequested, powerOnRequested, powerCycle, reviveRequested].map(({ type }) => type);

/** A run that waits for a VM's host is past its fence, so a missing taint has failed. */
const hasFailed = (run: RunSummary | undefined): boolean =>
  run?.status === "parked" || run?.stalled !== undefined || run?.step === hostWait;

function attemptOf(run: RunSummary | undefined, offered: ManualFence | undefined): Attempt {
  if (hasFailed(run)) return "failed";
  // An operator may be on the way, so an offer stays when a guard ends its wait with an approval request.
  const isHalted = !run || run.switched || (run.guard ?? "lost") !== "lost" || offered?.cause === "no-proof";
  return isHalted ? "halted" : "pending";
}

interface Readings {
  readonly pods: ReturnType<typeof createStuckPodsReader>;
  /** The reading of a dead BMC takes longer than a round. */
  judging?: Promise<{ readonly cause: Cause | undefined }> | undefined;
}

/**
 * Offers the manual fence for machines whose recovery cannot do that itself, because it is asking, stalled, waiting in vain for a boot, or
 * over. An operator's confirmation starts a new round of the recovery, which takes the machine over and fences it.
 */
export function fenceOffersController(runtime: RuntimeContext, runs: Runs, ports: Ports): Controller {
  const { claims, clock, ledger, picture, store } = runtime;
  const { cluster, inventory, manualFences } = ports;
  const readings = new Map<string, Readings>();

  const runOn = async (machine: string): Promise<RunSummary | undefined> => {
    const holder = await claims.holder(machine);
    return holder && (await runs.unfinished(holder.run));
  };
  const offersItself = async (run: RunSummary | undefined): Promise<boolean> =>
    run !== undefined &&
    (run.step === plugInWait ||
      run.step?.startsWith(nothingAnswers) ||
      fieldsOf(lastFinding((await readJournal(store, run.subject)).entries)?.result).is === "unplugged");

  /** Whether the machine has had its time, and may lack a proof. This reads no device, so a working BMC gets no further requests. */
  async function isDue(incident: Incident, run: RunSummary | undefined): Promise<boolean> {
    const { last, machine, manualFence, openedAt, silentSince = openedAt } = incident;
    const [entry, power, attestation] = await Promise.all([
      ledger.of(machine),
      powerRecord.inPicture(picture, machine),
      manualFences.attestation(machine),
    ]);
    if (attestation === "unrequested" || (run && !replaceable.includes(builtinTypeOf(run.event)))) return false;
    const switchedAt = Date.parse((run?.switched ?? entry.switched)?.at ?? "") || 0;
    if (Math.abs(clock.now() - Math.max(silentSince, switchedAt)) < (await graceMsOf(machine, ports))) return false;

    const isDark = power?.silent !== undefined || attestation !== undefined;
    const isStarting = run ? run.step === chanceToReturn : !last && !entry.quarantine;
    const isWorking = run !== undefined && !isBlocked(run) && !run.switched && !(isDark && run.obligations.length > 0);
    if (isStarting ? !manualFence : isWorking && !isApproved(manualFence)) return false;
    const facts = inventory.machine(machine);
    const hasProvingBmc = facts.bmc && !isCutByOutlets(facts) && (power?.bmc ?? facts.bmc).can?.includes("prove-off") !== false;
    const isDoubtful = power?.unproven || power?.disproved || (facts.mains && power?.state === "off");
    if (hasProvingBmc && !isDark && !isDoubtful && !hasFailed(run)) return false;
    return attestation === "confirms" || (await manualFences.obstacle(machine)) === undefined;
  }

  async function judge({ machine, manualFence }: Incident, run: RunSummary | undefined, signal: AbortSignal) {
    const verdict = await readLoss(machine, { seenToGo: true, mayBeOlder: true, diagnoses: ports.diagnoses, signal }, ports);
    const isBrief = verdict.is === "silent" && !manualFence && (await hasJustGoneSilent(machine, ports));
    return { cause: isBrief ? undefined : await whyNoProof(machine, verdict, attemptOf(run, manualFence), ports, signal) };
  }

  async function findOffer(incident: Incident, run: RunSummary | undefined, signal: AbortSignal): Promise<ManualFence | undefined> {
    const { last, machine, manualFence } = incident;
    const own = readings.get(machine) ?? { pods: createStuckPodsReader(machine, ports) };
    readings.set(machine, own);
    const pods = await own.pods(signal);
    if (pods.length === 0 && (await manualFences.attestation(machine)) !== "confirms") return undefined;
    const judging = own.judging ?? judge(incident, run, signal);
    own.judging = undefined;
    const judged = await ifQuick(judging, signal);
    if (!judged) own.judging = judging;
    const { cause } = judged ?? manualFence ?? {};
    const fence = cause && (await fenceOffer(machine, { cause, pods, run: run?.run ?? last?.run ?? "" }, ports, signal));
    // The run's own problem already says what to check.
    return fence?.stage === "check" ? undefined : fence;
  }

  async function update(incident: Incident, isTainted: boolean, signal: AbortSignal): Promise<void> {
    const { ended, machine, manualFence } = incident;
    const run = await runOn(machine);
    const isWanted = !ended && !isTainted && (await isDue(incident, run)) && !(await offersItself(run));
    if (!isWanted) readings.delete(machine);
    const fence = isWanted ? await findOffer(incident, run, signal) : undefined;
    // The readings take seconds, in which a recovery may have begun its own fence.
    if (!(fence ?? manualFence) || (await offersItself(await runOn(machine)))) return;
    await manualFences.offer(machine, fence);
    if (isApproved(fence)) await startConfirmedRound(runtime, runs, machine);
  }

  return withRest(
    { clock, inputs: [recordChanges(picture, { incidents: true })] },
    {
      name: "manual-fences",
      task: "ask operators to unplug machines that no device can confirm off",
      runsOn: "leader",
      everyMs: 10_000,
      minPauseMs: (tookMs) => Math.min(minuteMs, tookMs),
      async reconcile({ each, signal }): Promise<number | undefined> {
        const incidents = [...(await picture.records<Incident>("incidents")).values()].map(({ value }) => value);
        const open = new Map(incidents.flatMap((one) => (one.state === "open" && inventory.has(one.machine) ? [[one.machine, one]] : [])));
        for (const machine of readings.keys()) if (!open.has(machine)) readings.delete(machine);
        if (open.size === 0 || isRecoveryReplaced(runtime)) return resyncMs;
        const seen = cluster.seen();
        // A fence needs the API, whose outage has its own problem.
        if (seen?.reachable === false) return undefined;
        const nodes = seen?.nodes ?? (await cluster.nodes(signal));
        const tainted = new Set(nodes.flatMap(({ machine, outOfService }) => (outOfService ? machine : [])));
        await each([...open.values()], atOnce, (incident) => update(incident, tainted.has(incident.machine), signal));
        return undefined;
      },
    },
  );
}
