import type { VendorReport } from "#adapters/operator/port.ts";
import { createRecords, type EventStore, encodeToken, type GpuRepair, isGpuRepair } from "#events";
import { startsSince } from "../repair/repairs.ts";

/** A label of NVSentinel that asks for a reboot, and the boot in which Lightsout first saw it. Any later boot fulfils it. */
export interface RebootRequest {
  readonly bootId: string;
  readonly at: number;
}

/** What the store keeps for the repairs of GPUs, beside their faults. Each change may be repeated. */
export interface GpuRepairs {
  /** The kept reports of a machine, the newest first. */
  reports(machine: string): Promise<readonly VendorReport[]>;
  keepReport(machine: string, report: VendorReport): Promise<void>;
  /** The machine's open request; with `seen`, that one is stored if there is none. */
  request(machine: string, seen?: RebootRequest): Promise<RebootRequest | undefined>;
  endRequest(machine: string): Promise<void>;
  /** How runs other than repairs have cycled the machine since this time, such as a recovery or a person's order. */
  cycledSince(machine: string, since: number): Promise<readonly Omit<GpuRepair, "bootId">[]>;
}

const maxReports = 3;

/** The key of a machine's `RebootRequest` in the bucket `seen`. */
export const requestKey = (machine: string): string => `reboot-request.${encodeToken(machine)}`;
const reportsKey = (machine: string) => `gpu-reports.${encodeToken(machine)}`;

export function createGpuRepairs(store: EventStore): GpuRepairs {
  const reports = createRecords<readonly VendorReport[]>(store.kv, "seen");
  const requests = createRecords<RebootRequest>(store.kv, "seen");
  return {
    reports: async (machine) => (await reports.get(reportsKey(machine)))?.value ?? [],
    async keepReport(machine, report) {
      const keep = (kept: readonly VendorReport[] = []) => [report, ...kept.filter(({ run }) => run !== report.run)].slice(0, maxReports);
      await reports.change(reportsKey(machine), keep);
    },
    request: (machine, seen) => requests.change(requestKey(machine), (known) => (known ? undefined : seen)),
    endRequest: async (machine) => void (await requests.change(requestKey(machine), () => null)),
    async cycledSince(machine, since) {
      const starts = await startsSince(store, machine, since, isGpuRepair);
      return starts.map(({ at, run, verb }) => ({ how: verb === "mains-on" ? "mains" : "cold-cycle", run, at }));
    },
  };
}
