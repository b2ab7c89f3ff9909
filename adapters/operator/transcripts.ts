import type { Transcript } from "../power/transcript.ts";

/** Records what this instance exchanges with a machine's BMC. A machine has one transcript at a time, and a new id replaces it. */
export interface TranscriptApi {
  /** Starts with a reading of the BMC. Returns false while that lasts: call it again with the same id. */
  startTranscript(machine: string, id: string): Promise<boolean>;
  /** Returns the transcript without private values. Throws LO_TRANSCRIPT_UNKNOWN, and LO_TRANSCRIPT_PRIVATE if one could not be removed. */
  endTranscript(machine: string, id: string): Promise<Transcript>;
}
