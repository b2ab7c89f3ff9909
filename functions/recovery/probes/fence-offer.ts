// The operator is the power method of last resort. `whyNoProof` decides whether a machine needs that, and `fenceOffer` what to ask for.
// The request is no approval request, so that no button and no `approve` can answer it.
import { noMains } from "#adapters/power/port.ts";
import { answerOrReason, elapsedBetween, ifAnswered, type ManualFence, minuteMs, present } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { drawsPower } from "../../shared/probes/cut.ts";
import { hasPowerControl } from "../../shared/probes/lost.ts";
import { requireOutlets, unprovenNow } from "../../shared/probes/mains.ts";
import { readLost, watchesOf } from "../../shared/probes/watcher.ts";
import { isCutByOutlets } from "../../shared/rules/mains.ts";
import type { LossVerdict } from "../../shared/rules/recovery/loss.ts";
import { cannotBeCut, isVm } from "../../shared/rules/ways.ts";

export type Cause = ManualFence["cause"];

/** A BMC that has only missed a few calls is no reason to send somebody to the machine. */
const leastSilenceMs = minuteMs;
/** Proxmox HA needs two minutes and a boot. */
const haRestartMs = 5 * minuteMs;

/**
 * How far the recovery has got with the machine's own power method.
 * - `untried`: a method that responds comes first, because a restart may end the outage even without proof.
 * - `pending`: the power-off needs no more than an approval.
 * - `halted`: no power-off is coming, because a guard blocks it, it has been tried, or the recovery is over.
 * - `failed`: the device has not done what was requested.
 */
export type Attempt = "untried" | "pending" | "halted" | "failed";

/** Why no device can prove that a silent machine is off; `undefined` if one can, or if the machine may be alive or booting. */
export async function whyNoProof(
  machine: string,
  { is }: LossVerdict,
  attempt: Attempt,
  ports: Ports,
  signal: AbortSignal,
): Promise<Cause | undefined> {
  const facts = ports.inventory.machine(machine);
  if (is !== "lost" && is !== "silent") return undefined;
  if (!hasPowerControl(machine, ports)) return "no-bmc";
  if (cannotBeCut(facts) && attempt === "untried") return undefined;
  if (cannotBeCut(facts)) return attempt === "failed" ? "failed-wake" : "no-proof";

  // The watch may have been replaced while the verdict was read.
  const reading = (watchesOf(ports).get(machine)?.seen.last ?? (await readLost(machine, { power: 0 }, ports, signal)).last)?.bmc;
  const status = typeof reading === "object" ? reading.status : undefined;
  const isSilent = is === "silent" || status?.attested === true;
  if (isSilent && !facts.mains) return "silent-bmc";
  // The outlets can replace a dead BMC, unless they are dead too. They are asked twice, because one missed call proves nothing.
  const outletsAnswer = async (): Promise<boolean> =>
    typeof (await answerOrReason(() => requireOutlets(machine, ports, signal))) !== "string";
  if (isSilent && !(facts.bmc && ((await outletsAnswer()) || (await outletsAnswer())))) return "silent-outlets";
  if (attempt === "untried") return undefined;
  if (attempt === "failed") return "no-proof";

  const needsOutlets = isSilent || isCutByOutlets(facts) || status?.raw === noMains;
  // Outlets prove Off only by cutting a load. An outlet without a load may not feed this machine at all.
  const canProve = needsOutlets
    ? attempt === "pending" && (await drawsPower(machine, ports, signal)) && (await unprovenNow(machine, ports, signal)) === undefined
    : (await bmcProvesOff(machine, ports, signal)) &&
      !status?.seems &&
      !(await ports.restrictions.fences.distrusts(machine, status?.state === "off"));
  return canProve ? undefined : "no-proof";
}

/** The configuration does not tell a PiKVM from any other Redfish BMC, so the device is asked too. */
async function bmcProvesOff(machine: string, { inventory, power }: Ports, signal: AbortSignal): Promise<boolean> {
  if (inventory.machine(machine).bmc?.can?.includes("prove-off") === false) return false;
  return (await ifAnswered(() => power.of(machine).capabilities(signal), signal))?.has("prove-off") !== false;
}

/** Whether the machine's BMC or outlets have been silent only briefly. */
export async function hasJustGoneSilent(machine: string, { history }: Ports): Promise<boolean> {
  const now = history.moment();
  return Math.abs(elapsedBetween((await history.life(machine))?.silentSince ?? now, now)) < leastSilenceMs;
}

/** Nobody is asked to confirm that a VM is off while it is about to start elsewhere. */
async function whyLeftToHa(machine: string, ports: Ports, signal: AbortSignal): Promise<string | undefined> {
  if (!isVm(ports.inventory.machine(machine))) return undefined;
  if ((await ports.manualFences.of(machine))?.fenceRequest !== undefined) return undefined;
  const { history } = ports;
  // An attestation hides the silence of the host, so the start of the outage counts then.
  const since = (await history.life(machine))?.silentSince?.at ?? (await history.silence(machine))?.openedAt ?? history.now();
  if (Math.abs(history.now() - since) >= haRestartMs) return undefined;
  const placement = await ifAnswered(() => ports.power.of(machine).placement?.(signal), signal);
  return placement?.ha !== undefined && placement.isQuorate !== false
    ? `Proxmox HA should start ${machine} on another host soon`
    : undefined;
}

/** What is needed from an operator now. The fence may begin if the result `isApproved`. */
export async function fenceOffer(
  machine: string,
  known: Pick<ManualFence, "cause" | "pods" | "run">,
  ports: Ports,
  signal: AbortSignal,
): Promise<ManualFence> {
  const { manualFences } = ports;
  const hasPods = known.pods.length > 0;
  const obstacle = (await manualFences.obstacle(machine)) ?? (hasPods ? await whyLeftToHa(machine, ports, signal) : undefined);
  const isConfirmed = (await manualFences.attestation(machine)) === "confirms";
  const stage = isConfirmed ? "confirmed" : hasPods && obstacle === undefined ? "unplug" : "check";
  return { stage, ...known, ...present({ obstacle }) };
}

export const isApproved = (fence: ManualFence | undefined): boolean => fence?.stage === "confirmed" && fence.obstacle === undefined;
