import type { MachineFilter } from "./machines.ts";

/** `reported`: it has a fault that needs no repair. `unknown`: its machine has not been read yet, or cannot be read. */
export const gpuStates = ["healthy", "reported", "faulty", "missing", "lemon", "unknown"] as const;
export const gpuRemedies = ["none", "report", "reboot", "cold-cycle", "replace"] as const;

export interface GpuFilter extends Pick<MachineFilter, "names" | "pool" | "rack"> {
  /** Only GPUs that are not healthy. */
  readonly faults?: boolean | undefined;
}

/** A report for the vendor of a GPU. */
export interface VendorReport {
  /** ISO 8601. */
  readonly at: string;
  /** The run that wrote it. Absent if it was made on request, and is not kept. */
  readonly run?: string;
  readonly text: string;
}
