import type { Permit } from "#events";
import type { PowerStatus, Receipt } from "../port.ts";

/**
 * One switched outlet that feeds a machine: a smart plug, or a socket of a PDU. An outlet does not know which machine it feeds.
 *
 * Calls fail as those of `Power` do. `on` and `off` read the state first, and send at most one request.
 */
export interface Outlet {
  /** Identifies it in messages and step names, such as `apc 10.0.30.2 outlet 5`. */
  readonly name: string;
  state(signal?: AbortSignal): Promise<PowerStatus>;
  /** Admits the verb `mains-on`. With `skipsReading`, the request is sent whatever the state, for an outlet that cannot be read. */
  on(permit: Permit, options?: { readonly skipsReading?: boolean }): Promise<Receipt>;
  /** Admits the verb `mains-off`. */
  off(permit: Permit): Promise<Receipt>;
  /** What it delivers now, or `undefined` if it has no meter. */
  watts(signal?: AbortSignal): Promise<number | undefined>;
  /** The MAC address or serial number of the plug or PDU, if it reports one. It changes when another device gets the address. */
  deviceId(signal?: AbortSignal): Promise<string | undefined>;
}

/** The outlets of all machines. */
export interface Mains {
  /** Empty for a machine without `mains:`. A machine has no mains only while all of them are off. */
  outlets(machine: string): readonly Outlet[];
}

/** The settings of an outlet's device that matter for the machine. Values that the device does not report are absent. */
export interface OutletAbout {
  /** Why anybody on the network can switch it. */
  readonly unprotected?: string;
  /** What the outlet does when the device itself gets mains again, and how to make it return to its last state. */
  readonly afterOutage?: { readonly does: "last" | "on" | "off" | "other"; readonly setting: string; readonly todo: string };
  /** Settings by which the outlet switches by itself, such as `auto_off after 3600 s`. */
  readonly timers: readonly string[];
}

/** The meter of an outlet without a load shows less than this. */
export const leakWatts = 1;
