import type { Inventory } from "#adapters/inventory/port.ts";
import { counted, faultsOfGpu, type GpuFault, listed, type MachineGpus, parseRate, type Rate } from "#events";
import { levelNames, nextLevel, type RestartLevel, restartLevels } from "../ladder.ts";
import type { Policy } from "../policy.ts";
import { seriousFaults } from "./gpu-storms.ts";
import { isSerious, judgeFault } from "./gpu-verdict.ts";

/** Whether the site lets Lightsout restart any machine for its GPUs. */
export const repairsGpus = ({ inventory, policy }: { readonly inventory: Inventory; readonly policy: Policy }): boolean =>
  policy.rebootLabel !== undefined || inventory.machines().some(({ gpuFaults }) => gpuFaults);

/** What a repair does next, and what it has found. */
export type GpuDecision = {
  /** `prove`: the machine was restarted, and no fault has occurred since. `stay-aside`: a GPU was taken out of service earlier. */
  readonly next: "nothing" | "stay-aside" | "prove" | "set-aside" | RestartLevel;
  readonly why: string;
  /** The ids of the open faults that need a repair. */
  readonly faults: readonly string[];
  /** The PCI addresses of the GPUs that `next` is about. */
  readonly culprits: readonly string[];
  /** The PCI addresses of the GPUs that the machine must have after the repair. */
  readonly gpus: readonly string[];
  readonly bootId: string;
};

/** The facts on which a repair decides. */
interface Case {
  readonly record: MachineGpus;
  readonly now: number;
  /** The restart levels that `gpuFaults` allows and the machine supports. */
  readonly allowed: readonly RestartLevel[];
  /** How many faults in which period take a GPU out of service. Absent if an operator has requested the repair. */
  readonly lemon: Rate | undefined;
  /** The ids of faults that were part of a mass failure. They say nothing about the card. */
  readonly excused: ReadonlySet<string>;
  /** Why the verification of the last restart has just failed. */
  readonly flaw: string | undefined;
}

/** Such as `Xid 79 (fallen off the bus) on GPU 0000:3b:00.0`. */
export const faultsText = (faults: readonly GpuFault[]): string =>
  listed(faults.map((fault) => `${judgeFault(fault).cause}${fault.gpu === undefined ? "" : ` on GPU ${fault.gpu}`}`));

/** The GPUs of a machine that are out of service. */
export const setAside = (record: Pick<MachineGpus, "gpus"> | undefined) => record?.gpus.filter(({ lemon }) => lemon) ?? [];

/** Whether a fault makes all jobs on the machine unreliable, or no healthy GPU is left. */
export function isFatalToAll(record: MachineGpus): boolean {
  const faults = seriousFaults(record);
  const isHit = ({ address, missing }: MachineGpus["gpus"][number]) => missing || faults.some(({ gpu }) => gpu === address);
  return faults.some((fault) => judgeFault(fault).fatalToAll) || (record.gpus.length > 0 && record.gpus.every(isHit));
}

/** Decides the next step of a repair. */
export function nextStep(given: Case): GpuDecision {
  const { flaw, record } = given;
  const faults = seriousFaults(record);
  const bootId = record.boot?.id ?? "";
  const gpus = record.gpus.filter(({ address, missing }) => !missing || faults.some(({ gpu }) => gpu === address));
  const finding = (next: GpuDecision["next"], why: string, about: readonly GpuFault[] = []): GpuDecision => {
    const named = record.gpus.filter(({ address }) => about.some(({ gpu }) => gpu === address));
    // A fault of an NVSwitch, or one that names no GPU, concerns them all.
    const culprits = (named.length > 0 ? named : gpus).map(({ address }) => address);
    return { next, why, bootId, culprits, faults: faults.map(({ id }) => id), gpus: gpus.map(({ address }) => address) };
  };
  const [aside] = setAside(record);
  if (aside) return finding("stay-aside", `GPU ${aside.address} is out of service: ${aside.lemon?.why}`);
  if (faults.length === 0) return finding("nothing", "no GPU has a fault that needs a repair");
  for (const fault of faults) {
    const why = whyLemon(fault, given);
    if (why !== undefined) return finding("set-aside", why, [fault]);
  }

  const shown = faults.filter((fault) => fault.bootId === bootId);
  if (shown.length === 0 && flaw === undefined) return finding("prove", faultsText(faults));
  const isMissing = (fault: GpuFault) => record.gpus.some(({ address, missing }) => missing && address === fault.gpu);
  const certain = faults.filter((fault) => shown.includes(fault) || isMissing(fault));
  const unresolved = certain.length > 0 ? certain : faults;
  const wanted = unresolved.map((fault) => levelFor(fault, faults, given.allowed));
  const hopeless = unresolved.filter((_, index) => wanted[index] === undefined);
  const level = restartLevels.findLast((one) => wanted.includes(one));
  if (hopeless.length > 0 || !level)
    return finding("set-aside", whyHopeless(hopeless, faults, shown.length > 0 ? undefined : flaw), hopeless);
  return finding(level, faultsText(unresolved), unresolved);
}

function whyLemon(fault: GpuFault, { excused, lemon, now, record }: Case): string | undefined {
  const card = record.gpus.find(({ address }) => address === fault.gpu);
  if (!card || !lemon) return undefined;
  const { count, windowMs } = parseRate(lemon);
  const recent = faultsOfGpu(record, card).filter((one) => one.openedAt > now - windowMs && isSerious(one) && !excused.has(one.id));
  // A failing GPU logs several codes in a row. So faults that are open together, or have ended together, count as one failure.
  const { size } = new Set(recent.map(({ ended }) => ended?.at));
  if (size < count || !recent.includes(fault)) return undefined;
  return `it had ${counted(size, "fault")} in ${lemon.split("/")[1]}, most recently ${judgeFault(fault).cause}`;
}

/** The levels that were tried for any open fault of the same GPU. A fault that changes its code is no reason to repeat a level. */
const triedFor = (fault: GpuFault, open: readonly GpuFault[]): RestartLevel[] =>
  restartLevels.filter((level) => open.some(({ gpu, repairs }) => gpu === fault.gpu && repairs.some(({ how }) => how === level)));

/**
 * The weakest allowed level that is stronger than all that were tried. Prefers a level that is at least as strong as the verdict's remedy.
 */
function levelFor(fault: GpuFault, open: readonly GpuFault[], allowed: readonly RestartLevel[]): RestartLevel | undefined {
  const { remedy } = judgeFault(fault);
  if (remedy === "replace") return undefined;
  const tried = triedFor(fault, open);
  const least = remedy === "cold-cycle" ? remedy : "reboot";
  return nextLevel(restartLevels, { allowed, tried, least }) ?? nextLevel(restartLevels, { allowed, tried });
}

function whyHopeless(faults: readonly GpuFault[], open: readonly GpuFault[], flaw: string | undefined): string {
  const causes = listed([...new Set(faults.map((fault) => judgeFault(fault).cause))]);
  const tried = restartLevels
    .filter((level) => faults.some((fault) => triedFor(fault, open).includes(level)))
    .map((level) => levelNames[level]);
  if (tried.length > 0) return `${causes}, and ${tried.join(" and ")} did not help${flaw === undefined ? "" : ` (${flaw})`}`;
  return `${causes}, and none of the allowed and available restart methods can fix this`;
}
