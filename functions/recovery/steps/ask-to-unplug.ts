// The one entrance to a manual fence: the wait in which a recovery judges its machine.
import { type ManualFence, StalledError, type Step } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import type { LossVerdict } from "../../shared/rules/recovery/loss.ts";
import { type Attempt, type Cause, fenceOffer, hasJustGoneSilent, isApproved, whyNoProof } from "../probes/fence-offer.ts";
import { createStuckPodsReader, ifQuick } from "../probes/manual-fence.ts";

/** An operator has confirmed that the machine is off, or an earlier run has fenced it. */
export type Unplugged = { readonly is: "unplugged"; readonly why: string; readonly cause: Cause; readonly isFenced?: true };

/** Passes the verdict on if the recovery needs no operator. Throws `StalledError` while it waits for one. */
type AskToUnplug = (reading: Promise<LossVerdict>, signal: AbortSignal) => Promise<LossVerdict | Unplugged>;

const waitTexts: Readonly<Record<Cause, string>> = {
  "no-bmc": "it has no BMC, so an operator must check it",
  "silent-bmc": "its BMC cannot be read",
  "silent-outlets": "its outlets cannot be read",
  "failed-wake": "Wake-on-LAN did not start it, so an operator must check it",
  "no-proof": "no device can confirm that it is off, so an operator must check it",
};

/** Creates the part of a probe that keeps the request to the operator up to date. */
export function createAskToUnplug(machine: string, attempt: Attempt, step: Step, ports: Ports): AskToUnplug {
  const { manualFences } = ports;
  const { isPlan, run } = step.self;
  const readPods = createStuckPodsReader(machine, ports);
  const isConfirmed = async (): Promise<boolean> => (await manualFences.attestation(machine)) === "confirms";

  /** Stores the current stage. Returns a result if the fence may begin. */
  const update = async (cause: Cause, signal: AbortSignal): Promise<Unplugged | undefined> => {
    if (isPlan) return undefined;
    const fence = await fenceOffer(machine, { cause, run, pods: await readPods(signal) }, ports, signal);
    await manualFences.offer(machine, fence);
    return isApproved(fence) ? { is: "unplugged", why: "an operator has confirmed that it is off", cause } : undefined;
  };
  const judge = async (verdict: LossVerdict, signal: AbortSignal) => {
    // A machine that an operator has unplugged is sent nothing.
    const isUnplugged = (await isConfirmed()) || (await stored())?.stage === "plug-in";
    return { verdict, cause: await whyNoProof(machine, verdict, isUnplugged && attempt === "untried" ? "halted" : attempt, ports, signal) };
  };
  const stored = async (): Promise<ManualFence | undefined> => (await manualFences.of(machine))?.manualFence;

  return async (reading, signal) => {
    const judging = reading.then((verdict) => judge(verdict, signal));
    // A confirmation does not wait until the reading of a dead BMC has timed out.
    while (!(await ifQuick(judging, signal))) {
      const offered = await stored();
      const unplugged = offered && (await isConfirmed()) && (await update(offered.cause, signal));
      if (unplugged) return unplugged;
    }
    const { cause, verdict } = await judging;
    const state = await manualFences.of(machine);
    if (!state) return verdict;
    const attestation = await manualFences.attestation(machine);
    // With a valid confirmation, an interrupted fence is completed first.
    const mayBeFenced = cause && attestation !== "confirms" && step.left("out-of-service-taint");
    if (mayBeFenced && (await ports.cluster.node(machine, signal))?.outOfService)
      return { is: "unplugged", why: "it is already fenced", cause, isFenced: true };
    if (!cause || attestation === "unrequested") {
      if (state.manualFence && !isPlan) await manualFences.offer(machine, undefined);
      return verdict;
    }
    const reason = verdict.is === "silent" ? `${waitTexts[cause]} (${verdict.why})` : waitTexts[cause];
    if (verdict.is === "silent" && !state.manualFence && (await hasJustGoneSilent(machine, ports))) throw new Error(reason);
    const unplugged = await update(cause, signal);
    if (unplugged) return unplugged;
    throw new StalledError(reason);
  };
}
