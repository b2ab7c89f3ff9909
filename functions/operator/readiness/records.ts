import type { PodView } from "#adapters/cluster/port.ts";
import { machineRecord } from "#events";
import type { Hindrance } from "../../shared/rules/recovery/preconditions.ts";

/** The last activity of a serving machine's BMC that would block a power cycle. `since` is in wall clock milliseconds. */
export const hindranceRecord = machineRecord<Hindrance & { readonly machine: string; readonly since: number }>("seen", "hindrance.");

/** The pet pods that were last seen on a machine. A machine without pets has no record. */
export const petsRecord = machineRecord<{ readonly machine: string; readonly pods: readonly PodView[] }>("seen", "pets.");
