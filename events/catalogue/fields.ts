// The fields that the data of many events has.
import { z } from "zod";

export const machine = z.string().min(1);
export const reason = z.string().optional();

/**
 * The machine's name again. Allows the act even if the machine runs Lightsout, is the only control plane of the cluster, or would be left
 * half installed.
 */
export const confirm = z.string().optional();

/** A person's order for one machine. */
export const machineOrder = z.strictObject({ machine, reason, confirm });
