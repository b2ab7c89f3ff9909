import type { Declared } from "#adapters/machineconfig/port.ts";
import type { TalosDisk } from "#adapters/os/port.ts";

/** Whether this is the disk that is declared. */
export const isDisk = ({ serial, wwid }: Pick<TalosDisk, "serial" | "wwid">, declared: NonNullable<Declared["disk"]>): boolean =>
  "serial" in declared ? serial === declared.serial : wwid === declared.wwid;
