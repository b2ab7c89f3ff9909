// Fields that many events share.
import { z } from "zod";

export const machine = z.string().min(1);
export const reason = z.string().optional();

/**
 * The machine's name again. Some orders are refused without it: for example if the machine runs Lightsout, is the only control plane, or
 * would be left half installed.
 */
export const confirm = z.string().optional();

/** A person's order for one machine. */
export const machineOrder = z.strictObject({ machine, reason, confirm });
