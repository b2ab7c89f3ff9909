import type { Power, SerialConsole } from "#adapters/power/port.ts";
import { createRecords, encodeToken, LightsoutError, type RuntimeContext } from "#events";

// A BMC serves one console at a time, and another instance may be recording it. So a person asks for it through the store.

/** How to open the console of a machine. It is not among the ports, so that no function can type. */
export type ConsoleOf = (machine: string) => Power["openConsole"];

export const wantedPrefix = "console-wanted.";
export const wantedKey = (machine: string): string => `${wantedPrefix}${encodeToken(machine)}`;

/** The recorder stays away until then. Afterwards it finds the console busy. */
export interface ConsoleWanted {
  readonly until: number;
}

const wantedMs = 60_000;
const attempts = 8;

export const isConsoleBusy = (error: unknown): boolean => error instanceof LightsoutError && error.code === "LO_BMC_BUSY";

/** Opens a recorded console for a person. */
export async function openInsteadOfRecorder(
  { clock, store }: Pick<RuntimeContext, "clock" | "store">,
  machine: string,
  open: () => Promise<SerialConsole>,
): Promise<SerialConsole> {
  await createRecords<ConsoleWanted>(store.kv, "outages").change(wantedKey(machine), () => ({ until: clock.now() + wantedMs }));
  for (let attempt = 1; ; attempt += 1) {
    await clock.sleep(1000);
    try {
      return await open();
    } catch (error) {
      if (attempt === attempts || !isConsoleBusy(error)) throw error;
    }
  }
}
