import type { BaselineView } from "#adapters/operator/port.ts";

/** How a machine differs from its baseline, in words. */
export type Differences = {
  readonly losses: readonly string[];
  /** Why the comparison is incomplete; `null` if it is complete. */
  readonly unknown: string | null;
};

/** What each machine provides while it is healthy. Methods with a signal read the machine, and throw if the cluster does not answer. */
export interface Baselines {
  /** Updates the baseline before an upgrade or a configuration change. */
  noteBeforeChange(machine: string, signal: AbortSignal): Promise<void>;
  /** What the machine has lost since `noteBeforeChange`. Storage is left out while the Node is cordoned. Stores nothing. */
  sinceChange(machine: string, signal: AbortSignal): Promise<Differences>;
  /** Every item with its state. Stores nothing. */
  view(machine: string, signal: AbortSignal): Promise<BaselineView>;
  /** Makes the machine's current devices and capacity its baseline. `ignore` replaces the list of ignored kinds and items. */
  accept(machine: string, ignore: readonly string[] | undefined, signal: AbortSignal): Promise<void>;
  /** Whether the machine is quarantined until it passes `lightsout check`. */
  awaitsCheck(machine: string): Promise<boolean>;
  forgetGpus(machine: string): Promise<void>;
}
