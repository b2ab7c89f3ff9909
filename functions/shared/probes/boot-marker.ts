import { DeviceError, LightsoutError } from "#events";
import type { Ports } from "../define/define.ts";

/** Whether Talos has refused a call because of our certificate or its role. */
export const isForbidden = (error: unknown): boolean => error instanceof DeviceError && error.code === "LO_TALOS_AUTH";

/** Identifies a machine's boot for roles that may not read its boot id; `null` if Talos does not answer. */
export async function readBootMarker(machine: string, { talos }: Pick<Ports, "talos">, signal: AbortSignal): Promise<string | null> {
  try {
    return await talos.of(machine).bootMarker(signal);
  } catch (error) {
    if (error instanceof LightsoutError) return null;
    throw error;
  }
}
