import { machineRecord } from "#events";
import type { RepairRecord } from "../rules/repair.ts";

export const repairRecord = machineRecord<RepairRecord>("seen", "repair.");
