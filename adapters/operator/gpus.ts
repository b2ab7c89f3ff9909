import type { GpuFault, GpuRepair, GpuSign } from "#events";
import type { MachineFilter } from "./machines.ts";

/** `reported`: it has a fault that needs no repair. `unknown`: its machine has not been read yet, or cannot be read. */
export const gpuStates = ["healthy", "reported", "faulty", "missing", "lemon", "unknown"] as const;
export const gpuRemedies = ["none", "report", "reboot", "cold-cycle", "replace"] as const;

export interface GpuFilter extends Pick<MachineFilter, "names" | "pool" | "rack"> {
  /** Only GPUs that are not healthy. */
  readonly faults?: boolean | undefined;
}

/** One fault with its verdict. Times are ISO 8601. */
export interface GpuFaultRow {
  readonly id: string;
  readonly cause: string;
  /** The cause without its explanation, such as `Xid 48`. */
  readonly code: string;
  readonly remedy: (typeof gpuRemedies)[number];
  readonly why: string;
  readonly fatalToAll: boolean;
  readonly openedAt: string;
  readonly driver?: string;
  readonly signs: readonly (Pick<GpuSign, "source" | "text" | "count"> & { readonly firstAt: string; readonly lastAt: string })[];
  readonly repairs: readonly (Pick<GpuRepair, "how" | "run"> & { readonly at: string })[];
  readonly ended?: Omit<NonNullable<GpuFault["ended"]>, "at"> & { readonly at: string };
}

/** One GPU. An NVSwitch with a fault has a row too, and so have the faults of a machine that name no GPU. */
export interface GpuRow {
  readonly machine: string;
  readonly pool: string;
  readonly address?: string;
  readonly uuid?: string;
  readonly serial?: string;
  readonly model?: string;
  readonly driver?: string;
  readonly state: (typeof gpuStates)[number];
  /** Why its state is `lemon` or `unknown`. */
  readonly why?: string;
  /** The open ones, and those of the last 90 days. The newest is first. */
  readonly faults: readonly GpuFaultRow[];
}

export interface GpuList {
  readonly now: string;
  /** The source of the verdicts, and the date on which it was read. */
  readonly table: { readonly url: string; readonly read: string };
  readonly gpus: readonly GpuRow[];
}
