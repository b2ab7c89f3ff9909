import type { BiosValue, FirmwareComponent, FirmwareTask, UpdatePlan } from "#adapters/power/firmware/port.ts";
import type { Timeline } from "./timeline.ts";

/** The firmware of a simulated machine. The BMC's version and the model are in `bmc.identity`. */
export interface FakeFirmware {
  bios: string;
  attributes: Record<string, BiosValue>;
  /** The values that each BIOS setting accepts. A setting that is not listed accepts all values of its type. */
  readonly registry: Record<string, readonly BiosValue[]>;
  /** The attributes that a new BIOS resets or adds. */
  attributesOfNewBios?: Record<string, BiosValue>;
  pending: Record<string, BiosValue>;
  tasks: FirmwareTask[];
  /** The version in each image, by its checksum. */
  readonly images: Map<string, string>;
  /** How each component is updated. */
  readonly plans: Record<FirmwareComponent, UpdatePlan>;
  uploadMs: number;
  flashMs: number;
  /** `no-effect`: the task completes, and nothing changes. `restarts-host`: the BMC applies a staged BIOS without being asked. */
  fault?: "task-fails" | "no-effect" | "hides-task" | "never-ends" | "restarts-host" | undefined;
  /** Until when a chip is being written, on the monotonic clock. */
  writesUntil: number;
  /** The staged updates, which the next start of the host or of the BMC applies. */
  readonly staged: { bios?: (() => void) | undefined; bmc?: (() => void) | undefined };
}

/** Firmware without any pending change. */
export const createFakeFirmware = (): FakeFirmware => ({
  bios: "1.0.0",
  attributes: { SriovGlobalEnable: "Disabled", TpmSecurity: "On", AcPwrRcvryUserDelay: 60 },
  registry: { SriovGlobalEnable: ["Enabled", "Disabled"], TpmSecurity: ["On", "Off"] },
  pending: {},
  tasks: [],
  images: new Map(),
  plans: {
    bios: { method: "push", bytes: 30_000_000, activation: "host-restart" },
    bmc: { method: "push", bytes: 30_000_000, activation: "automatic" },
  },
  uploadMs: 40_000,
  flashMs: 120_000,
  writesUntil: Number.NEGATIVE_INFINITY,
  staged: {},
});

/**
 * Applies the pending BIOS settings and a staged BIOS update, as a boot through the firmware does. Returns how long that delays the boot.
 */
export function applyAtBoot(firmware: FakeFirmware, timeline: Timeline): number {
  if (firmware.fault !== "no-effect") Object.assign(firmware.attributes, firmware.pending);
  firmware.pending = {};
  firmware.staged.bios?.();
  return Math.max(0, firmware.writesUntil - timeline.now());
}
