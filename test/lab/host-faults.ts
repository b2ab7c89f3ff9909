/** What is wrong with a simulated machine. Read at every use, so a test may change them at any time. */
export interface Faults {
  /** The operating system is dead: no kubelet, no reaction to a graceful off. A power cycle heals it. */
  hang: boolean;
  /** Extra milliseconds before a forced off has really happened. */
  slowOffMs: number;
  /** The BMC accepts a power request and nothing happens. */
  ignores: Set<HostAction>;
  /** The BMC reports Off while the machine runs on. */
  liesOff: boolean;
  /** An OpenBMC reports its chassis On while the machine is off. */
  chassisStaysOn?: boolean;
  /** The BMC does not answer at all. */
  bmcDead: boolean;
  /** The BMC refuses power requests for now (409, completion code C0), and answers reads. */
  bmcBusy: boolean;
  /** The BMC refuses a request for the state it is in already (409, completion code D5). */
  refusesAlready: boolean;
  /** No standby power: the machine is off and its BMC is gone. */
  noMains: boolean;
  /** The BMC reports this identity instead of its own. */
  reports: Partial<HostIdentity> | undefined;
  /** Extra milliseconds in POST. */
  longPostMs: number;
  firmwareUpdate: boolean;
  /** A Redfish BMC lists a firmware update that waits for the next boot. */
  stagedUpdate?: boolean;
  /** Share of packets lost, 0 to 1 (UDP) and of connections dropped (TCP). */
  loss: number;
  /** The BMC's clock is wrong by so much. */
  bmcClockAheadMs: number;
  /** GPUs that do not come up after a boot. */
  missingGpus: number;
  /** The parts that its BMC reports as faulty, by their `partNames`. The machine runs on. */
  parts: Map<string, "degraded" | "failed">;
}

/** The parts of every simulated machine. */
export const partNames = {
  supply: ["PSU1", "PSU2"],
  fan: ["FAN1", "FAN2"],
  memory: ["DIMM_A1", "DIMM_B1"],
  drive: ["Disk0", "Disk1"],
} as const;

export interface HostIdentity {
  uuid: string;
  serial: string;
  manufacturer: string;
  model: string;
}

export type HostAction = "on" | "force-off" | "graceful-off" | "reset" | "cycle" | "nmi";

/** The faults of a healthy machine. */
export const noFaults = (): Faults => ({
  hang: false,
  slowOffMs: 0,
  ignores: new Set(),
  liesOff: false,
  bmcDead: false,
  bmcBusy: false,
  refusesAlready: false,
  noMains: false,
  reports: undefined,
  longPostMs: 0,
  firmwareUpdate: false,
  loss: 0,
  missingGpus: 0,
  parts: new Map(),
  bmcClockAheadMs: 0,
});
