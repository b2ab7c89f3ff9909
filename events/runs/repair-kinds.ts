import type { CloudEvent } from "../catalogue/define-event.ts";
import { repairDue, repairRequested } from "../catalogue/repair.ts";
import { builtinTypeOf } from "../catalogue/shadowing.ts";
import { checkRequested } from "../catalogue/upgrade.ts";
import { isGpuRepair } from "../observed/gpus.ts";

/** Whether a run for this event repairs a sick machine, by itself or on a person's order. */
export const isSickRepair = (type: string): boolean => type === repairDue.type || type === repairRequested.type;

/** Whether a run for this event repairs a machine that still answers, for its GPUs or for any other cause. */
export const isRepair = (type: string): boolean => isGpuRepair(type) || isSickRepair(type);

/** Whether this is an order to run all checks of a machine. */
export const checksWhole = (event: Pick<CloudEvent<unknown>, "type" | "lsowner" | "data">): boolean =>
  builtinTypeOf(event) === checkRequested.type && (event.data as { only?: string }).only === undefined;
