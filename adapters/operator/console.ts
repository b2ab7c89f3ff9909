import type { ConsoleListener, LogEntry } from "../power/port.ts";
import type { Crash } from "./schema/crashes.ts";

/** What a person can see of a machine through its BMC. Each call throws LO_UNKNOWN_MACHINE, and LO_UNSUPPORTED if the BMC cannot do it. */
export interface ConsoleApi {
  /** The newest entries of the BMC's event log, the newest last. */
  eventLog(machine: string, limit: number): Promise<readonly LogEntry[]>;
  /** The full evidence of its last unplanned outages, the newest first. Only for operators, and never for chat. */
  crashes(machine: string): Promise<readonly Crash[]>;
  /** Opens the serial console, and notes that in the audit log. With `write`, throws LO_REFUSED unless the machine is held. */
  openConsole(asked: ConsoleRequest, listener: ConsoleListener): Promise<{ readonly id: string; close(): Promise<void> }>;
  /** Types on a console that the same person has opened with `write`. Throws LO_CONSOLE_UNKNOWN, and LO_REFUSED once the hold has ended. */
  typeOnConsole(on: { readonly machine: string; readonly id: string; readonly by: string }, keys: Uint8Array): Promise<void>;
}

export interface ConsoleRequest {
  readonly machine: string;
  readonly by: string;
  /** The person's address. */
  readonly from: string;
  readonly write: boolean;
  /** Disconnects whoever has the console open. */
  readonly takeOver: boolean;
}
