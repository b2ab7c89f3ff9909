import { machineRecord } from "#events";
import type { OutOfReach } from "../rules/recovery/preconditions.ts";

/** Any answer of Talos deletes the record. */
export const reachRecord = machineRecord<OutOfReach>("seen", "out-of-reach.");
