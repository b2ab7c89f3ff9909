import { machineRecord } from "#events";
import type { Hindrance } from "../recovery/rules/preconditions.ts";

/** What the BMC of a serving machine last said against a power cycle. `since` is in wall clock milliseconds. */
export const hindranceRecord = machineRecord<Hindrance & { readonly machine: string; readonly since: number }>("seen", "hindrance.");
