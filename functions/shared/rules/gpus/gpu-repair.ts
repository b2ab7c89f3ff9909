import { gpuFaultDefaults, type Inventory } from "#adapters/inventory/port.ts";
import { counted, dayMs, faultsOfGpu, type GpuFault, listed, type MachineGpus, parseRate, type Rate } from "#events";
import { levelNames, nextLevel, type RestartLevel, restartLevels } from "../ladder.ts";
import type { Policy } from "../policy.ts";
import { seriousFaults } from "./gpu-storms.ts";
import { isSerious, judgeFault } from "./gpu-verdict.ts";

/** Whether the site lets Lightsout restart any machine for its GPUs. */
export const repairsGpus = ({ inventory, policy }: { readonly inventory: Inventory; readonly policy: Policy }): boolean =>
  policy.rebootLabel !== undefined || inventory.machines().some(({ gpuFaults }) => gpuFaults);

/** What a repair does next, and what it has found. */
export type GpuDecision = {
  /**
   * `prove`: the machine was restarted, and no fault has occurred since. `stay-aside`: a GPU was taken out of service earlier. `ask`: a
   * fault has returned, and an operator decides whether its restart is repeated.
   */
  readonly next: "nothing" | "stay-aside" | "prove" | "ask" | "set-aside" | RestartLevel;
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
  /** An operator has requested the repair, or has approved that a restart is repeated. */
  readonly mayRepeat: boolean;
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
  const wanted = unresolved.map((fault) => remedyFor(fault, given));
  for (const next of ["set-aside", "ask"] as const) {
    const hopeless = unresolved.filter((_, index) => wanted[index] === next);
    if (hopeless.length > 0) return finding(next, whyHopeless(hopeless, given, shown.length > 0 ? undefined : flaw), hopeless);
  }
  return finding(restartLevels.findLast((one) => wanted.includes(one)) ?? "set-aside", faultsText(unresolved), unresolved);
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

const levelsOf = (faults: readonly GpuFault[]): RestartLevel[] =>
  restartLevels.filter((level) => faults.some(({ repairs }) => repairs.some(({ how }) => how === level)));

/** The open faults of the same GPU. A fault that changes its code is no reason to repeat a level. */
const openOnSameGpu = (fault: GpuFault, { record }: Case): GpuFault[] => seriousFaults(record).filter(({ gpu }) => gpu === fault.gpu);

/** Whether two faults are on the same card; `undefined` if either names no card. */
function isSameCard(one: GpuFault, other: GpuFault): boolean | undefined {
  if (one.gpu === undefined || other.gpu === undefined) return undefined;
  return one.uuid && other.uuid ? one.uuid === other.uuid : one.gpu === other.gpu;
}

/**
 * The earlier occurrences of a fault: those that got a restart, ended less than a day before it began, and may be on its card. An idle GPU
 * can pass its soak and fail again under load.
 */
function earlierOccurrences(fault: GpuFault, { record }: Case): GpuFault[] {
  const recent = record.faults.filter(({ ended, repairs }) => ended && fault.openedAt - ended.at < dayMs && repairs.length > 0);
  return recent.filter((one) => isSameCard(one, fault) !== false);
}

/** Whether the site tolerates more faults of a card than Lightsout does by default. */
function isLenient(lemon: Rate = gpuFaultDefaults.lemon): boolean {
  const own = parseRate(lemon);
  const usual = parseRate(gpuFaultDefaults.lemon);
  return own.count > usual.count || own.windowMs < usual.windowMs;
}

/**
 * The weakest allowed level that is stronger than all that were tried, also at the fault's earlier occurrences. Prefers a level that is at
 * least as strong as the verdict's remedy. If none is left, only an operator can have the strongest level repeated.
 */
function remedyFor(fault: GpuFault, given: Case): RestartLevel | "ask" | "set-aside" {
  const { allowed, excused, lemon, mayRepeat } = given;
  const { remedy } = judgeFault(fault);
  if (remedy === "replace") return "set-aside";
  const open = openOnSameGpu(fault, given);
  const earlier = earlierOccurrences(fault, given);
  const tried = levelsOf([...open, ...earlier]);
  const least: RestartLevel = remedy === "cold-cycle" ? remedy : "reboot";
  const untried = nextLevel(restartLevels, { allowed, tried, least }) ?? nextLevel(restartLevels, { allowed, tried });
  if (untried) return untried;

  const repeated = nextLevel(restartLevels, { allowed: allowed.slice(-1), tried: levelsOf(open) });
  const isCardToBlame = !excused.has(fault.id) && earlier.some((one) => isSameCard(one, fault) && !excused.has(one.id));
  if (!repeated || (isCardToBlame && !mayRepeat && !isLenient(lemon))) return "set-aside";
  // An outlet power cycle has its own approval request.
  return mayRepeat || repeated === "mains" ? repeated : "ask";
}

function whyHopeless(faults: readonly GpuFault[], given: Case, flaw: string | undefined): string {
  const causes = listed([...new Set(faults.map((fault) => judgeFault(fault).cause))]);
  const levelsText = (some: readonly GpuFault[]): string =>
    levelsOf(some)
      .map((level) => levelNames[level])
      .join(" and ");
  const tried = levelsText(faults.flatMap((fault) => openOnSameGpu(fault, given)));
  if (tried) return `${causes}, and ${tried} did not help${flaw === undefined ? "" : ` (${flaw})`}`;
  const earlier = levelsText(faults.flatMap((fault) => earlierOccurrences(fault, given)));
  if (earlier) return `${causes}, less than a day after its repair by ${earlier}`;
  return `${causes}, and none of the allowed and available restart methods can fix this`;
}
