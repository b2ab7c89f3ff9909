import type { Power, SerialConsole } from "#adapters/power/port.ts";
import { createRecords, encodeToken, LightsoutError, type RuntimeContext } from "#events";

// A BMC serves one console client at a time, and another Lightsout instance may be recording the console. So an operator's request for the
// console goes through the store.

/** How to open the console of a machine. It is not one of the ports, so that no function can type on a console. */
export type ConsoleOf = (machine: string) => Power["openConsole"];

export const wantedPrefix = "console-wanted.";
export const wantedKey = (machine: string): string => `${wantedPrefix}${encodeToken(machine)}`;

/** An operator's request for a console. The recorder stays disconnected until `until`. After that, it finds the console busy. */
export interface ConsoleWanted {
  readonly until: number;
}

const wantedMs = 60_000;
const attempts = 8;

export const isConsoleBusy = (error: unknown): boolean => error instanceof LightsoutError && error.code === "LO_BMC_BUSY";

/** Asks the recorder to disconnect from a console, and then opens that console for an operator. */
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
