// While a recovery waits for a machine whose power it cannot cut, it asks an operator to unplug the machine. The request is no approval
// request, so that no button and no `approve` can answer it.
import { answerOrReason, elapsedBetween, ifAnswered, type ManualFence, minuteMs, present, StalledError, type Step } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { hasPowerControl } from "../../shared/probes/lost.ts";
import { requireOutlets } from "../../shared/probes/mains.ts";
import { watchesOf } from "../../shared/probes/watcher.ts";
import type { LossVerdict } from "../../shared/rules/recovery/loss.ts";
import { cannotBeCut, isVm } from "../../shared/rules/ways.ts";
import { ifQuick, readStuckPods } from "../probes/manual-fence.ts";

type Cause = ManualFence["cause"];

/** An operator has confirmed that the machine is off, or an earlier run has fenced it. */
export type Unplugged = { readonly is: "unplugged"; readonly why: string; readonly cause: Cause; readonly isFenced?: true };

/** Passes the verdict on if the recovery needs no operator. Throws `StalledError` while it waits for one. */
type AskToUnplug = (reading: Promise<LossVerdict>, signal: AbortSignal) => Promise<LossVerdict | Unplugged>;

/** A BMC that has only missed a few calls is no reason to send somebody to the machine. */
const leastSilenceMs = minuteMs;
/** Proxmox HA needs two minutes and a boot. */
const haRestartMs = 5 * minuteMs;
const podsEveryMs = minuteMs;

const waitTexts: Readonly<Record<Cause, string>> = {
  "no-bmc": "it has no BMC, so an operator must check it",
  "silent-bmc": "its BMC cannot be read",
  "silent-outlets": "its outlets cannot be read",
  "failed-wake": "Wake-on-LAN did not start it, so an operator must check it",
};

/** Why only an operator can cut the power; `undefined` if the machine is not lost, or if the recovery has another way to continue. */
async function causeOf(
  machine: string,
  { is }: LossVerdict,
  isAfterWake: boolean,
  ports: Ports,
  signal: AbortSignal,
): Promise<Cause | undefined> {
  const facts = ports.inventory.machine(machine);
  if (is !== "lost" && is !== "silent") return undefined;
  if (!hasPowerControl(machine, ports)) return "no-bmc";
  if (cannotBeCut(facts)) return isAfterWake ? "failed-wake" : undefined;
  const reading = watchesOf(ports).get(machine)?.seen.last?.bmc;
  const hasAnswered = is === "lost" && !(typeof reading === "object" && reading.status.attested);
  if (hasAnswered) return undefined;
  if (!facts.mains) return "silent-bmc";
  // The outlets can replace a dead BMC, unless they are dead too. They are asked twice, because one missed call proves nothing.
  const outletsAnswer = async (): Promise<boolean> =>
    typeof (await answerOrReason(() => requireOutlets(machine, ports, signal))) !== "string";
  return facts.bmc && ((await outletsAnswer()) || (await outletsAnswer())) ? undefined : "silent-outlets";
}

async function hasJustGoneSilent(machine: string, { history }: Ports, withinMs = leastSilenceMs): Promise<boolean> {
  const now = history.moment();
  return Math.abs(elapsedBetween((await history.life(machine))?.silentSince ?? now, now)) < withinMs;
}

/** Nobody is asked to confirm that a VM is off while it is about to start elsewhere. */
async function whyLeftToHa(machine: string, ports: Ports, signal: AbortSignal): Promise<string | undefined> {
  if (!isVm(ports.inventory.machine(machine)) || !(await hasJustGoneSilent(machine, ports, haRestartMs))) return undefined;
  if ((await ports.manualFences.of(machine))?.fenceRequest !== undefined) return undefined;
  const placement = await ifAnswered(() => ports.power.of(machine).placement?.(signal), signal);
  return placement?.ha !== undefined && placement.isQuorate !== false
    ? `Proxmox HA should start ${machine} on another host soon`
    : undefined;
}

/** Creates the part of a probe that keeps the request to the operator up to date. */
export function createAskToUnplug(machine: string, isAfterWake: boolean, step: Step, ports: Ports): AskToUnplug {
  const { history, manualFences } = ports;
  const { isPlan, run } = step.self;
  let askedFor: Cause | undefined;
  let stuck: { readonly pods: readonly string[]; readonly readAt: number } | undefined;

  /** Stores the current stage. Returns a result if the fence may begin. */
  const update = async (cause: Cause, signal: AbortSignal): Promise<Unplugged | undefined> => {
    if (!stuck || history.mono() - stuck.readAt >= podsEveryMs)
      stuck = { pods: await readStuckPods(machine, ports, signal), readAt: history.mono() };
    const { pods } = stuck;
    const obstacle = (await manualFences.obstacle(machine)) ?? (pods.length > 0 ? await whyLeftToHa(machine, ports, signal) : undefined);
    const isConfirmed = (await manualFences.attestation(machine)) === "confirms";
    const asks = pods.length > 0 && obstacle === undefined;
    const stage = isConfirmed ? "confirmed" : asks ? "unplug" : "check";
    const manualFence: ManualFence = { stage, cause, run, pods, ...present({ obstacle }) };
    await manualFences.set(machine, { ...(await manualFences.of(machine)), ...(asks && { fenceRequest: run }), manualFence });
    return isConfirmed && obstacle === undefined ? { is: "unplugged", why: "an operator has confirmed that it is off", cause } : undefined;
  };

  return async (reading, signal) => {
    const judging = reading.then(async (verdict) => ({ verdict, cause: await causeOf(machine, verdict, isAfterWake, ports, signal) }));
    // A confirmation does not wait until the reading of a dead BMC has timed out.
    while (askedFor && !(await ifQuick(judging, signal))) {
      const unplugged = (await manualFences.attestation(machine)) === "confirms" && (await update(askedFor, signal));
      if (unplugged) return unplugged;
    }
    const { cause, verdict } = await judging;
    const state = await manualFences.of(machine);
    askedFor = undefined;
    if (!state) return verdict;
    if (cause && step.left("out-of-service-taint") && (await ports.cluster.node(machine, signal))?.outOfService)
      return { is: "unplugged", why: "it is already fenced", cause, isFenced: true };
    if (!cause || (await manualFences.attestation(machine)) === "unrequested") {
      // The request stays open, because its answer may be on the way.
      if (state.manualFence && !isPlan) await manualFences.set(machine, present({ fenceRequest: state.fenceRequest }));
      return verdict;
    }
    const reason = verdict.is === "silent" ? `${waitTexts[cause]} (${verdict.why})` : waitTexts[cause];
    if (verdict.is === "silent" && !state.manualFence && (await hasJustGoneSilent(machine, ports))) throw new Error(reason);
    askedFor = cause;
    const unplugged = !isPlan && (await update(cause, signal));
    if (unplugged) return unplugged;
    throw new StalledError(reason);
  };
}
