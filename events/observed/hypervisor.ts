import { machineRecord } from "../store/typed-records.ts";

/** Written only when a hypervisor starts or stops to respond, for each request, and when `hasObstacle` changes. */
export interface HypervisorSeen {
  /** The liveness check that has passed. Silence is evidence only if the check has worked before. */
  readonly alive: string | undefined;
  readonly silentSince?: number;
  /** How many recoveries were requested during this silence. */
  readonly requests?: number;
  /** Whether something rules out a request. It is stored so that the attention list is updated at once. */
  readonly hasObstacle?: boolean;
}

export const hypervisorRecord = machineRecord<HypervisorSeen>("seen", "hypervisor.");
