import { machineRecord } from "#events";
import type { PastEviction } from "../../rules/eviction/limits.ts";

/** A machine's latest early evictions, oldest first. */
export const evictionRecord = machineRecord<{ readonly machine: string; readonly evictions: readonly PastEviction[] }>(
  "seen",
  "evictions.",
);
