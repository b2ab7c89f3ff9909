import type { Gpu, GpuFault, GpuRepair, MachineGpus } from "#events";
import type { GpuVerdict } from "../rules/gpus/gpu-verdict.ts";

/** What another program says about a machine's GPUs: the data of a `gpu-fault` event. */
export interface GpuHint {
  readonly gpu?: string | undefined;
  readonly xid?: number | undefined;
  readonly reason?: string | undefined;
}

/** The GPUs of a machine in its present boot. */
export interface GpusNow {
  readonly bootId: string;
  readonly driver?: string;
  /** The GPUs that were on the PCI bus when the machine started. A GPU that has since fallen off is still listed, and has a fault. */
  readonly gpus: readonly Gpu[];
  /** The GPUs that the machine had in earlier boots and lacks in this one. */
  readonly missing: readonly Gpu[];
  /** See `MachineGpus.offered`. */
  readonly offered?: number;
  /** The open faults. A fault with an earlier `bootId` has not occurred in this boot. */
  readonly faults: readonly (GpuFault & { readonly verdict: GpuVerdict })[];
}

/** The GPUs of the machines, and their faults. No call changes a machine, and each may be repeated. */
export interface Gpus {
  /**
   * Reads the machine's GPUs and every sign of its present boot, and records what is new. Throws a `DeviceError` if Talos cannot be read.
   *
   * @param hint is recorded as a sign that proves nothing
   */
  inspect(machine: string, signal?: AbortSignal, hint?: GpuHint): Promise<GpusNow>;
  /** What the store has about the machine: its GPUs, its open faults and those of the last 90 days. Asks no device. */
  of(machine: string): Promise<MachineGpus>;
  /** The same for all machines with GPUs, from the fleet picture. */
  all(): Promise<readonly MachineGpus[]>;
  /** Notes on open faults that a run tries a repair. A repeat with the same run, restart method and boot is ignored. */
  noteRepair(machine: string, faults: readonly string[], repair: Omit<GpuRepair, "at">): Promise<void>;
  /** Ends open faults. Signs that were counted for them do not count again. */
  end(machine: string, faults: readonly string[], ending: Omit<NonNullable<GpuFault["ended"]>, "at">): Promise<void>;
  /** Takes the GPU at this PCI address out of service. Without a reason, returns the GPU to service. */
  setLemon(machine: string, address: string, why: string | undefined): Promise<void>;
}
