import { machineRecord } from "#events";

/** When Lightsout first saw someone else's cordon. Kubernetes does not record that time reliably. */
export interface CordonRecord {
  readonly machine: string;
  readonly since: number;
  /** The Node's boot at that time. Releases up to 0.8.0 did not store it. */
  readonly bootId?: string;
}

export const cordonRecord = machineRecord<CordonRecord>("seen", "foreign-cordon.");
