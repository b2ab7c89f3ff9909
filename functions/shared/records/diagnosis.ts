import { healthOutline, type MachineRecord } from "#events";
import type { HealthRecord } from "../rules/diagnosis/facts.ts";

export const healthRecord = healthOutline as MachineRecord<HealthRecord>;
