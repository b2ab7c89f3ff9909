import { machineRecord } from "../store/typed-records.ts";

/** The kinds of parts whose health a BMC reports. */
export const partKinds = ["supply", "fan", "memory", "drive"] as const;
export type PartKind = (typeof partKinds)[number];

/** `degraded`: it still works, or it predicts its failure. `unknown`: the BMC does not say, which is no sign of health. */
export type PartHealth = "ok" | "degraded" | "failed" | "unknown";

/** A part that needs a person's hands. Its texts come from the BMC. */
export interface PartFault {
  readonly kind: PartKind;
  readonly health: "degraded" | "failed";
  /** Its label or slot. Absent if the BMC does not say which part it is. */
  readonly name?: string;
  readonly serial?: string;
  /** What the BMC reports, for evidence. */
  readonly raw: string;
}

/** One reading of a machine's health and firmware. */
export interface Hardware {
  /** The versions that the BMC reports. */
  readonly firmware: { readonly bios?: string; readonly bmc?: string };
  /** The health of the worst part of each kind. Empty slots do not count. */
  readonly parts: Readonly<Record<PartKind, PartHealth>>;
  /** The BMC's verdict on the whole machine, which also covers other parts, such as processors. */
  readonly system: PartHealth;
  readonly faults: readonly PartFault[];
  /** The BMC was too busy to list some parts, so faults may be missing. */
  readonly isPartial?: true;
}

/** The last reading of a machine's hardware. Kept in the bucket `seen`. */
export interface HardwareSeen extends Hardware {
  /** When it was read, ISO 8601. */
  readonly at: string;
  /** When every part was last read, and not only the BMC's roll-ups; ISO 8601. */
  readonly fullyAt: string;
  /** Stands for the BMC that was configured then, as in `PowerSeen`. */
  readonly from?: string;
}

export const hardwareRecord = machineRecord<HardwareSeen>("seen", "hardware.", { isHeartbeat: true });

const worstFirst = ["failed", "degraded", "unknown", "ok"] as const;

/** The worst of several healths. So it is `ok` only if there are some, and all are known to be. */
export const worstHealth = (all: readonly PartHealth[]): PartHealth => worstFirst.find((health) => all.includes(health)) ?? "unknown";
