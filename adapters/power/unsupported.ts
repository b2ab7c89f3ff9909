import { UnsupportedError } from "#events";
import type { Power, SelfDescribing } from "./port.ts";
import { limitReads } from "./reads.ts";

/** What every driver must implement itself. */
type Essentials = Pick<Power, "machine" | "capabilities" | "state" | "identity" | "on" | "off">;

/** Completes the `Power` of a device that can do little. Calls that `own` lacks are refused as unsupported, and reads get a time limit. */
export function basicPower(own: Essentials & Partial<Power & SelfDescribing>): Power & SelfDescribing {
  const { machine } = own;
  return limitReads({
    ...unsupportedPower(machine, (capability) => new UnsupportedError(machine, capability, "the device does not support this")),
    // A recovery treats a failure of `activity` as a silent BMC, so it must fail only if the device does not answer.
    activity: async (signal) => ({ firmwareUpdate: false, raw: `power ${(await own.state(signal)).raw}` }),
    lastReset: async () => undefined,
    about: async () => ({ macs: [] }),
    ...own,
  });
}

/** The power of a machine on which nothing can be done: every call rejects with the error that `refuse` returns for it. */
export function unsupportedPower(machine: string, refuse: (capability: string) => UnsupportedError): Power {
  const none = (capability: string) => async (): Promise<never> => {
    throw refuse(capability);
  };
  return {
    machine,
    capabilities: async () => new Set(),
    state: none("power state"),
    on: none("on"),
    off: none("off"),
    reset: none("reset"),
    bootOnce: none("boot-once"),
    bootOverride: none("boot-once"),
    identity: none("identity"),
    lastReset: none("last-reset"),
    eventLog: none("event-log"),
    powerReading: none("power-reading"),
    identify: none("identify"),
    resetController: none("reset-controller"),
    activity: none("boot-progress"),
    close: async () => undefined,
  };
}
