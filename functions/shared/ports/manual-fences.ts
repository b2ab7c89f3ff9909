import type { Incident } from "#events";

/** What a recovery stores in its machine's incident while it depends on an operator. */
type ManualFenceState = Pick<Incident, "fenceRequest" | "manualFence">;

/** The records of recoveries that cannot cut the power, and ask an operator to unplug the machine. */
export interface ManualFences {
  /** `undefined` if no operator may be asked: the machine has no open incident, or an operator has stopped its recovery. */
  of(machine: string): Promise<ManualFenceState | undefined>;
  /** Replaces the state. Without `fenceRequest`, the operator's confirmation no longer allows a taint. */
  set(machine: string, state: ManualFenceState): Promise<void>;
  /** Why the machine may not be fenced now, so that nobody is asked to unplug it. */
  obstacle(machine: string): Promise<string | undefined>;
  /**
   * What the machine's attestation is worth. `confirms`: it answers the open request, and allows that fence. `lapsed`: it is too old, or
   * its request is over. `unrequested`: it answers no request, so it only replaces the BMC's reading.
   */
  attestation(machine: string): Promise<"confirms" | "lapsed" | "unrequested" | undefined>;
  endAttestation(machine: string, reason: string): Promise<void>;
}
