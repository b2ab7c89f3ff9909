import type { Declared } from "#adapters/machineconfig/port.ts";
import type { TalosDisk } from "#adapters/os/port.ts";

/** Whether the disk matches the declared serial or WWID. */
export const isDisk = ({ serial, wwid }: Pick<TalosDisk, "serial" | "wwid">, declared: NonNullable<Declared["disk"]>): boolean =>
  "serial" in declared ? serial === declared.serial : wwid === declared.wwid;
