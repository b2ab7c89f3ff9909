import type { VendorReport } from "#adapters/operator/port.ts";
import { type EventStore, type GpuRepair, isGpuRepair, machineRecord } from "#events";
import { startsSince } from "./repairs.ts";

/** A reboot request from NVSentinel's label, with the boot in which Lightsout first saw the label. Any later boot fulfils the request. */
export interface RebootRequest {
  readonly bootId: string;
  readonly at: number;
}

/** What the store keeps for the repairs of GPUs, beside their faults. Each change may be repeated. */
export interface GpuRepairs {
  /** The kept reports of a machine, the newest first. */
  reports(machine: string): Promise<readonly VendorReport[]>;
  keepReport(machine: string, report: VendorReport): Promise<void>;
  /** The machine's open reboot request. If there is none and `seen` is given, stores `seen`. */
  request(machine: string, seen?: RebootRequest): Promise<RebootRequest | undefined>;
  endRequest(machine: string): Promise<void>;
  /** The power cycles of the machine since this time by runs other than GPU repairs, such as a recovery or an operator's command. */
  cycledSince(machine: string, since: number): Promise<readonly Omit<GpuRepair, "bootId">[]>;
}

const maxReports = 3;

export const rebootRequestRecord = machineRecord<RebootRequest>("seen", "reboot-request.");
const reportsRecord = machineRecord<readonly VendorReport[]>("seen", "gpu-reports.");

export function createGpuRepairs(store: EventStore): GpuRepairs {
  return {
    reports: async (machine) => (await reportsRecord.get(store, machine)) ?? [],
    async keepReport(machine, report) {
      const keep = (kept: readonly VendorReport[] = []) => [report, ...kept.filter(({ run }) => run !== report.run)].slice(0, maxReports);
      await reportsRecord.change(store, machine, keep);
    },
    request: (machine, seen) => rebootRequestRecord.change(store, machine, (known) => (known ? undefined : seen)),
    endRequest: async (machine) => void (await rebootRequestRecord.change(store, machine, () => null)),
    async cycledSince(machine, since) {
      const starts = await startsSince(store, machine, since, isGpuRepair);
      return starts.map(({ at, run, verb }) => ({ how: verb === "mains-on" ? "mains" : "cold-cycle", run, at }));
    },
  };
}
