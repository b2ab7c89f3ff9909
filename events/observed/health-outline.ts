import { machineRecord } from "../store/typed-records.ts";

/** The part of a machine's health record that the attention list reads. `healthRecord` in functions/repair/controllers/diagnosis has the whole type. */
export const healthOutline = machineRecord<{ readonly os?: { readonly talos?: string } }>("seen", "health.");
