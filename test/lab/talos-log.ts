import type { TalosOs } from "./talos-os.ts";

const maxLines = 5000;

/** Writes to the log of machined, where each line starts with the time (v1.13.0 and 1.14: timeStampWriter in runtime/logging/circular.go). */
export function logMachined({ boot, clock }: Pick<TalosOs, "boot" | "clock">, message: string): void {
  const time = new Date(clock.now()).toISOString().replaceAll("-", "/").replace("T", " ").replace("Z", "000");
  if (boot.log.push(`${time} ${message}`) > maxLines) boot.log.shift();
}
