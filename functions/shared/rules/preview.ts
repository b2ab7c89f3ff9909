// A preview lists the steps that a run has yet to take. Operators read it before they approve the run.
import type { CheckOccasion } from "#adapters/checks/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { StepToCome } from "#adapters/operator/port.ts";
import type { Entry, FunctionSpec, LedgerEntry, PowerSeen, RepairLevel } from "#events";
import type { Scale } from "./policy.ts";

/** A step, with its verb for a one-line plan. */
export type PreviewStep = StepToCome & { readonly verb?: string };

/** What the store knows about the machine of a run. */
export interface PreviewMember {
  readonly name: string;
  readonly machine: Machine;
  readonly entry: LedgerEntry;
  readonly power: PowerSeen | undefined;
  readonly scale: Scale | undefined;
}

/** The facts from which a preview is made. */
export interface PreviewRun {
  readonly spec: FunctionSpec;
  /** The run's journal, without the steps that first woke the machine. */
  readonly journal: readonly Entry[];
  /** Absent if the run is not about a single known machine. */
  readonly member: PreviewMember | undefined;
  readonly request: {
    readonly hard?: boolean;
    readonly fence?: boolean;
    readonly drain?: boolean;
    readonly reboot?: boolean;
    readonly cycleIfHung?: boolean;
    readonly wipe?: boolean;
    readonly only?: string;
    readonly level?: RepairLevel;
  };
  readonly traits: { readonly wakesFirst?: boolean; readonly checks?: CheckOccasion };
  readonly hasCluster: boolean;
  readonly hasTalos: boolean;
  readonly bootsFromImage: () => boolean;
  /** Whether etcd is down while the machine reboots. */
  readonly isIndispensable: () => boolean;
}

export type Preview = (run: PreviewRun) => readonly PreviewStep[];
