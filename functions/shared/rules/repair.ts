import type { Inventory, Machine } from "#adapters/inventory/port.ts";
import type { Diagnosis } from "#adapters/operator/port.ts";
import { type Entry, isObject, type RepairLevel, repairLevels } from "#events";
import { allowedLevels, nextLevel, type RestartLevel } from "./ladder.ts";

/** One repair level that was tried. It is recorded before its request is sent. */
export type Attempt = {
  readonly level: RepairLevel;
  readonly run: string;
  readonly at: number;
  /** What a `restart` has restarted. */
  readonly service?: string;
  /**
   * The attempt was a power cycle by another function, such as a recovery. It counts as the repair's power cycle, but the gentler levels
   * can still be tried.
   */
  readonly byOther?: true;
};

/** What was tried for the newest cause of a machine. */
export interface RepairRecord {
  readonly cause: string;
  readonly attempts: readonly Attempt[];
}

export const attemptsFor = (record: RepairRecord | undefined, cause: string): readonly Attempt[] =>
  record?.cause === cause ? record.attempts : [];

export const isOwnPowerCycle = ({ byOther, level }: Attempt): boolean => level === "power-cycle" && !byOther;

/** Whether `repair` lets Lightsout use this level on the machine without asking. */
export const allowsRepair = ({ repair }: Pick<Machine, "repair">, level: RepairLevel): boolean =>
  repair !== undefined && repairLevels.indexOf(repair) >= repairLevels.indexOf(level);

/** Whether the site lets Lightsout repair any unhealthy machine automatically. */
export const repairsSick = ({ inventory }: { readonly inventory: Inventory }): boolean => inventory.machines().some(({ repair }) => repair);

/** How a machine is power-cycled: by its BMC, or else by its outlets. `undefined` if that needs manual work. */
export const cycleOf = (machine: Machine): RestartLevel | undefined => allowedLevels(machine, "mains", false)[0];

/** The facts on which a repair decides. */
export interface RepairFacts {
  readonly machine: Machine;
  readonly hasTalos: boolean;
  readonly diagnosis: Pick<Diagnosis, "code" | "remedy" | "podsCanEnd" | "failedLastAt">;
  readonly attempts: readonly Attempt[];
  /** Set if an operator has requested the repair. */
  readonly order?: { readonly level?: RepairLevel | undefined } | undefined;
}

/** Why a repair level needs approval first. */
export type ApprovalReason = "mends-nothing" | "cut-before" | "cut-not-allowed" | "undrained";

/** A level to try. */
export type Try = { readonly is: "try"; readonly level: RepairLevel; readonly service?: string; readonly doubt?: ApprovalReason };

/**
 * The next step. `holds`: the machine has not failed since the last attempt. `not-sick`: it is unresponsive or off. `hands`: no restart
 * fixes the cause. `not-allowed`: a level is left, but `repair` does not allow it. `used-up`: no level is left.
 */
export type RepairDecision = Try | { readonly is: "holds" | "not-sick" | "hands" | "not-allowed" | "used-up" };

/** Whether a machine that flapped has had no outage since it was last repaired. The diagnosis alone cannot tell, because it ends later. */
export const holds = ({ failedLastAt }: RepairFacts["diagnosis"], attempts: readonly Attempt[]): boolean =>
  failedLastAt !== undefined && attempts.some(({ at, byOther }) => !byOther && at > Date.parse(failedLastAt));

/** Decides the next step in the repair of an unhealthy machine. */
export function decideRepair(given: RepairFacts): RepairDecision {
  const { attempts, diagnosis, machine, order } = given;
  const { podsCanEnd, remedy } = diagnosis;
  if (!remedy) return { is: "not-sick" };
  if (remedy.level === "hands" && !order) return { is: "hands" };
  // A corrected configuration may need a reboot, so an operator can still request that level by name.
  if (diagnosis.code === "configuration-failed" && (order?.level ?? "power-cycle") === "power-cycle") return { is: "hands" };
  if (!order?.level && holds(diagnosis, attempts)) return { is: "holds" };
  const level = order?.level ? meansOf(given).find((one) => one === order.level) : gentlestLeft(given);
  if (level === undefined) return { is: remedy.level === "hands" ? "hands" : "used-up" };
  // A machine whose pods cannot terminate cannot be drained for a reboot, so it is power-cycled instead. If `repair` allows only reboots,
  // that power cycle is not refused, but needs approval.
  if (!order && !allowsRepair(machine, level === "power-cycle" && !podsCanEnd ? "reboot" : level)) return { is: "not-allowed" };
  const doubt = doubtAbout(level, given);
  const service = remedy.level === "restart" ? remedy.service : "kubelet";
  return { is: "try", level, ...(level === "restart" && { service }), ...(doubt && { doubt }) };
}

/** The repair levels that the machine supports. */
export const meansOf = ({ hasTalos, machine }: Pick<RepairFacts, "hasTalos" | "machine">): RepairLevel[] =>
  repairLevels.filter((level) => (level === "power-cycle" ? cycleOf(machine) !== undefined : hasTalos));

const wasCut = ({ attempts }: RepairFacts): boolean => attempts.some(({ level }) => level === "power-cycle");

function gentlestLeft(given: RepairFacts): RepairLevel | undefined {
  const { podsCanEnd, remedy } = given.diagnosis;
  const allowed = meansOf(given).filter((level) => level !== "power-cycle" || !wasCut(given));
  const tried = given.attempts.flatMap(({ byOther, level }) => (byOther ? [] : [level]));
  const level = nextLevel(repairLevels, { allowed, tried, least: remedy && remedy.level !== "hands" ? remedy.level : "reboot" });
  return level === "reboot" && !podsCanEnd && allowed.includes("power-cycle") ? "power-cycle" : level;
}

function doubtAbout(level: RepairLevel, given: RepairFacts): ApprovalReason | undefined {
  const { diagnosis, machine, order } = given;
  if (diagnosis.remedy?.level === "hands") return "mends-nothing";
  if (level === "reboot") return diagnosis.podsCanEnd ? undefined : "undrained";
  if (level === "restart") return undefined;
  if (wasCut(given)) return "cut-before";
  return order?.level || allowsRepair(machine, level) ? undefined : "cut-not-allowed";
}

/** The last decision in a repair's journal, and whether the machine's pods could terminate at that time. */
export function decidedIn(journal: readonly Entry[]): {
  readonly course?: RepairDecision;
  readonly podsCanEnd?: boolean;
  readonly gpuJobsWait?: string;
} {
  const results = journal.map((entry) => entry.is === "done" && entry.result);
  return (results.findLast((result) => isObject(result) && "course" in result) ?? {}) as ReturnType<typeof decidedIn>;
}

/** Such as `a restart of kubelet`. */
export const levelText = ({ level, service }: Pick<Attempt, "level" | "service">): string =>
  level === "restart" ? `a restart of ${service}` : level === "reboot" ? "a reboot" : "a power cycle";

/** Such as `a restart of kubelet and a reboot`. */
export const attemptsText = (attempts: readonly Attempt[]): string => [...new Set(attempts.map(levelText))].join(" and ");
