import type { Incident, ManualFence } from "#events";

/** What a recovery stores in its machine's incident while it depends on an operator. */
type ManualFenceState = Pick<Incident, "fenceRequest" | "manualFence">;

/** The records of recoveries that cannot cut the power, and ask an operator to unplug the machine. */
export interface ManualFences {
  /** `undefined` if no operator may be asked: the machine has no open incident, or an operator has stopped its recovery. */
  of(machine: string): Promise<ManualFenceState | undefined>;
  /** @deprecated Use `offer`. */
  set(machine: string, state: ManualFenceState): Promise<void>;
  /** Stores what is needed from an operator now. */
  offer(machine: string, fence: ManualFence | undefined): Promise<void>;
  /** Notes that a person has requested the recovery. That lifts the obstacle of a mass failure for this incident. */
  noteRequest(machine: string): Promise<void>;
  /** The workloads that run elsewhere, although this machine may still write to their volumes. */
  secondWriters(machine: string): Promise<readonly string[]>;
  isQuarantined(machine: string): Promise<boolean>;
  /** Why the machine may not be fenced now, so that nobody is asked to unplug it. */
  obstacle(machine: string): Promise<string | undefined>;
  /**
   * What the machine's attestation is worth. `confirms`: a person gave it during this incident, and it allows the fence. `lapsed`: it is
   * too old or used, or the machine may have started since. `unrequested`: a program gave it, or no incident was open, so it only replaces
   * the BMC's reading.
   */
  attestation(machine: string): Promise<"confirms" | "lapsed" | "unrequested" | undefined>;
  /** Makes the confirmation allow no further taint. It stays valid for a removal. */
  markUsed(machine: string): Promise<void>;
  endAttestation(machine: string, reason: string): Promise<void>;
}
