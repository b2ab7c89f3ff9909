import { repairDue, repairRequested } from "./catalogue/repair.ts";
import { isGpuRepair } from "./gpus.ts";

/** Whether a run for this event repairs a sick machine, by itself or on a person's order. */
export const isSickRepair = (type: string): boolean => type === repairDue.type || type === repairRequested.type;

/** Whether a run for this event repairs a machine that still answers, for its GPUs or for any other cause. */
export const isRepair = (type: string): boolean => isGpuRepair(type) || isSickRepair(type);
