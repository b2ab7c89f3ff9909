import {
  type Act,
  answerOrReason,
  DeniedError,
  type Duration,
  isDecidedByPerson,
  needlessCode,
  onDeviceFailure,
  type PastAct,
  RefusedError,
  type Step,
  withBackstop,
} from "#events";
import type { Ports } from "../define/define.ts";
import { servingNodes } from "../probes/cut.ts";
import { askBmc, bmcAnswers, hasNoMains, requireOutlets } from "../probes/mains.ts";
import { powerOffStep, type WitnessNames, witnessesStep } from "../rules/journals.ts";
import { isCutByOutlets } from "../rules/mains.ts";
import { cordonLost } from "./cordon-lost.ts";
import { agreeToCut, cutMains, type PowerCutPorts } from "./mains.ts";
import { offUnlessUnproven } from "./off.ts";
import { leasesOf, onlyItWentSilent } from "./other-nodes.ts";
import { forceOff } from "./power.ts";
import { pressButtonBefore } from "./power-button.ts";
import { actUnder, type PremiseOption } from "./premise.ts";
import { patience, releaseStorage, StartedWhileFencedError } from "./release-storage.ts";
import { nodeIfReachable } from "./restarted.ts";
import { type Adapt, type FailIf, outageAttempts } from "./steps.ts";
import { removeOwnCordon } from "./uncordon.ts";

/**
 * How long a BMC has to force the machine off before an operator is asked to allow the use of the outlets. A BMC that is only restarting
 * responds again within this time.
 */
const bmcPatience: Duration = "3m";

/** The ports that only a machine with outlets needs. Every function that may taint gets them. */
type ForOutlets = "mains" | "drills" | "restrictions";

/** The checks and the gentler attempt that a caller adds to a fence. */
export interface Precautions extends PremiseOption {
  /** The machine is still reachable, so its power button is pressed first. */
  readonly buttonFirst?: boolean | undefined;
  /** Adds the caller's last checks to each request that powers the machine off through its BMC. */
  readonly checked?: Adapt;
  /** Is checked while the run waits for the pods and volumes. */
  readonly failIf?: FailIf;
}

/**
 * Fences an unresponsive machine so that its storage may move to other nodes: cordon it, force it off, read Off twice with a pause between,
 * read Off once more in the step that sets the out-of-service taint, then wait, for a limited time, until its pods and volumes are gone.
 * The machine ends off, cordoned and tainted. If its BMC does not respond, the run is parked with nothing set but the cordon. `foundOff` is
 * called if the machine was already off before this run could force it off.
 *
 * A machine that was forced off must not stay off because the cluster is unreachable. If the API does not respond in time, the machine ends
 * off and untainted. It may then be powered on, since its storage has not moved.
 *
 * A machine without a BMC is forced off at its outlets. So is a machine whose BMC fails, if an operator approves; then `isRevival` is true.
 * The machine is not tainted if it only seems off, or if nothing confirms that it lost power with its outlets, because they may no longer
 * feed it.
 *
 * @param wasOffLongEnough whether the BMC of a machine that was found off has read Off for its whole `offFor` already
 */
export async function fence(
  machine: string,
  step: Step,
  given: Omit<PowerCutPorts, ForOutlets> & Partial<Pick<PowerCutPorts, ForOutlets>>,
  foundOff: () => Promise<void>,
  wasOffLongEnough?: () => Promise<boolean>,
  precautions: Precautions = {},
): Promise<{ readonly isRevival: boolean; readonly isProven: boolean }> {
  const ports = given as PowerCutPorts;
  step = withBackstop(step);
  const { failIf, premise } = precautions;
  await cordonLost(machine, step, ports, { premise });
  const others = await step.read<WitnessNames>(witnessesStep, (signal) => servingNodes(machine, ports, signal), {
    attempts: outageAttempts,
  });
  const cut = await uncordonIfRefused(machine, step, ports, async () => {
    const cut = await cutPower(machine, precautions, step, ports);
    if (cut.by === "nobody") await foundOff();
    return cut;
  });
  // The other Nodes show whether the BMC forced off the wrong machine. If the machine was already off, that cannot have happened, and Nodes
  // that stopped responding while an operator was asked prove nothing.
  const witnesses = cut.by === "BMC" ? (cut.serving ?? others) : undefined;
  const hasWaited = cut.by === "nobody" && (await wasOffLongEnough?.());
  const isProven = cut.by === "outlets" ? cut.isProof : hasWaited || (await staysOff(machine, witnesses, step, ports));
  if (isProven) await releaseStorage(machine, step, ports, { failIf, premise });
  return { isProven, isRevival: cut.by === "outlets" && !isCutByOutlets(ports.inventory.machine(machine)) };
}

/**
 * Completes the fence of a machine that an interrupted run has forced off. If another Node has stopped being Ready since then, the wrong
 * machine may have been forced off. In that case, and if the outlets were used, no new taint is set.
 *
 * @param served the Nodes that were Ready before the force-off, as far as they are known
 */
export async function finishFence(cut: PastAct, served: ReadonlySet<unknown>, step: Step, ports: Ports): Promise<void> {
  const { machine } = cut;
  const look = async (signal: AbortSignal) => {
    const [{ state }, nodes] = await Promise.all([ports.power.of(machine).state(signal), ports.cluster.nodes(signal)]);
    const others = nodes.filter((node) => node.machine !== machine);
    const isAlone = !others.some(
      ({ name, ready, readySince = "" }) => ready !== "true" && (served.has(name) || Date.parse(readySince) >= cut.at),
    );
    const isTainted = nodes.some((node) => node.machine === machine && node.outOfService);
    return { isOn: state === "on", isTainted, witnesses: isAlone ? await servingNodes(machine, ports, signal) : null };
  };
  const found = await step.until("see how far it is fenced", look, { every: "5s", within: patience, countsOutages: true });
  if (!found || found.isOn) return;
  const { isTainted, witnesses } = found;
  if (isTainted || (cut.verb === "force-off" && witnesses && (await staysOff(machine, witnesses, step, ports))))
    await releaseStorage(machine, step, ports).catch((error: unknown) => {
      if (!(error instanceof StartedWhileFencedError)) throw error;
    });
}

/** Runs `work`. If a guard refuses or an operator declines, the machine is unchanged, so this run's cordon is removed. */
async function uncordonIfRefused<Result>(machine: string, step: Step, ports: PowerCutPorts, work: () => Promise<Result>): Promise<Result> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof RefusedError || error instanceof DeniedError) await removeOwnCordon(machine, step, ports);
    throw error;
  }
}

/**
 * What forced the machine off: `nobody` if it was already off. `serving` has the other Nodes that were Ready at that time, if this
 * Lightsout instance saw them.
 */
type PowerCut =
  | { readonly by: "nobody" }
  | { readonly by: "BMC"; readonly serving: readonly string[] | undefined }
  | { readonly by: "outlets"; readonly isProof: boolean };

/** Forces the machine off through its BMC. The outlets are used if no BMC can do that, or if the BMC fails and an operator approves. */
async function cutPower(machine: string, precautions: Precautions, step: Step, ports: PowerCutPorts): Promise<PowerCut> {
  const facts = ports.inventory.machine(machine);
  if (isCutByOutlets(facts)) return await byOutlets(machine, precautions, step, ports);
  const { cut, hasFailed } = await byBmc(powerOffStep, machine, { ...precautions, within: facts.mains && bmcPatience }, step, ports);
  if (!hasFailed) return cut;
  if (await mayCutMains(machine, precautions, step, ports)) return await byOutlets(machine, precautions, step, ports);
  return (await byBmc("power off again", machine, { ...precautions, buttonFirst: false }, step, ports)).cut;
}

async function byOutlets(machine: string, { premise }: Precautions, step: Step, ports: PowerCutPorts): Promise<PowerCut> {
  const { isProof, result } = await cutMains(machine, step, ports, { premise });
  return result === "already" ? { by: "nobody" } : { by: "outlets", isProof };
}

/** Forces the machine off through its BMC. Without `within`, a failure of the BMC parks the run. */
async function byBmc(
  name: string,
  machine: string,
  { buttonFirst, checked = (act) => act, premise, within }: Precautions & { readonly within?: Duration | undefined },
  step: Step,
  ports: PowerCutPorts,
): Promise<{ readonly cut: PowerCut; readonly hasFailed: boolean }> {
  let serving: string[] | undefined;
  const off = forceOff(machine, ports);
  const before: Act["observe"] = async (signal) => {
    // A guard may have delayed the action for hours, so list the Ready Nodes again. Nodes that failed in that time did not fail because of
    // this force-off.
    serving = await servingNodes(machine, ports, signal).catch(onDeviceFailure(serving));
    return off.observe(signal);
  };
  const pressed = buttonFirst ? await pressButtonBefore({ ...off, before }, checked, step, ports, { premise }) : undefined;
  // If the button has worked, `serving` must keep the Nodes from the time when the machine was still running.
  const act = checked({ ...off, ...(pressed !== "done" && { before }), ...(within && { within }) });
  const { result } = await actUnder(premise, step, name, act);
  const wasOff = result === "already" && (pressed ?? "already") === "already";
  const cut: PowerCut = wasOff ? { by: "nobody" } : { by: "BMC", serving };
  return { cut, hasFailed: result === "left-undone" };
}

/**
 * Reads Off a second time, and returns whether that is proof enough for the taint.
 *
 * @param others the Nodes that were Ready before the BMC forced the machine off; `undefined` if the machine was already off
 */
async function staysOff(machine: string, others: readonly string[] | undefined, step: Step, ports: PowerCutPorts): Promise<boolean> {
  const renewals =
    others &&
    (await step.until("note their leases", (signal) => leasesOf(others, ports, signal), {
      every: "5s",
      within: patience,
      countsOutages: true,
      planned: {},
    }));
  // Some BMCs report Off seconds before the power is gone. The taint detaches storage by force, so it must not come before that.
  await step.sleep("let it be off for a moment", ports.inventory.machine(machine).offFor);
  const reading = await step.read("read Off a second time", (signal) => offUnlessUnproven(machine, ports, signal, !others), {
    attempts: outageAttempts,
    assumed: true,
  });
  if (others && !(renewals && (await onlyItWentSilent(machine, renewals, step, ports)))) return false;
  if (typeof reading === "string") return false;
  if (!ports.inventory.machine(machine).mains) return true;
  // Outlets that were found off do not prove that the machine is off: somebody who moves a power cable turns the old outlet off.
  const isProven = async (signal: AbortSignal) => {
    if (!(await hasNoMains(machine, ports, signal))) return true;
    const bmc = await askBmc(machine, ports, signal);
    return typeof bmc !== "string" && bmc.state === "off";
  };
  return await step.read("see that no unproven outlets say so", isProven);
}

/**
 * Asks an operator whether to turn off the outlets of an unresponsive machine whose BMC has failed. Returns false if the outlets cannot be
 * used, or if the BMC recovers before anybody answers.
 */
async function mayCutMains(machine: string, { premise }: Precautions, step: Step, ports: PowerCutPorts): Promise<boolean> {
  const found = await step.read("see whether its outlets can cut it", async (signal) => {
    // The BMC needs power from the outlets, so they would have to be turned on again although the machine is meant to stay off.
    if (await ports.restrictions.isMeantToBeOff(machine)) return null;
    const [bmc, outlets] = await Promise.all([
      askBmc(machine, ports, signal),
      answerOrReason(() => requireOutlets(machine, ports, signal)),
    ]);
    const isSilent = typeof bmc === "string";
    return typeof outlets === "string" || (isSilent && (await ports.restrictions.failedRevivalOf(machine))) ? null : { isSilent };
  });
  if (!found) return false;
  const isBack = async (signal: AbortSignal) => (await nodeIfReachable(machine, ports, signal))?.ready === "true";
  const needless = async (signal: AbortSignal) => (await isBack(signal)) || (found.isSilent && bmcAnswers(machine, ports, signal));
  const fails = found.isSilent ? "does not answer" : "cannot power it off";
  const ask = `${machine} stopped responding, and its BMC ${fails}. Turn its outlets off and on once, to recover the machine and the BMC?`;
  const { by } = await agreeToCut(machine, ask, step, ports, { needless, premise, doneWhenOvertaken: true });
  if (await step.read("see whether it is back", isBack))
    throw new RefusedError(`${machine} is Ready: there is nothing to recover`, { code: needlessCode });
  return isDecidedByPerson({ who: by });
}
