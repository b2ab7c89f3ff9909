import type { z } from "zod";
import { DeviceError, type Permit } from "#events";
import { duration, whole } from "../../quantities.ts";
import { host, secret, text, user } from "../../values.ts";
import type { Misfit, ProbeTarget, Recognised } from "../driver.ts";
import type { PowerStatus } from "../port.ts";
import type { OutletAbout } from "./port.ts";

/** One kind of outlet: its keys in `lightsout.yaml`, and its protocol. `drivers.ts` lists all of them. */
export interface OutletDriver<Keys extends OutletKeys = OutletKeys> {
  /** The kind's name in messages. */
  readonly name: string;
  /** Absent if Lightsout does not connect to the device itself. */
  readonly port?: number;
  /** The port with `tls`, for a kind that speaks plain HTTP unless `tls` is written. */
  readonly tlsPort?: number;
  /** The keys of `mains`, except `kind`. A key that is neither optional nor has a default must be given. */
  readonly keys: Keys;
  /** It reports a rejected login like any other error, so readings that keep failing are paused. */
  readonly hidesRejections?: true;
  /** Finds values that are valid by themselves, but not for this kind. */
  misfits?(settings: OutletSettings<Keys>): readonly Misfit[];
  /** Names the outlet within its device, such as `outlet 5`. Empty for the first one of a plug. */
  which(settings: OutletSettings<Keys>): string;
  /** Whether the settings already show that the outlet has no meter. */
  isUnmetered?(settings: OutletSettings<Keys>): boolean;
  /** Sends nothing before the first call. */
  open(settings: OutletSettings<Keys>, options: RelayOptions, shared: Shared): Relay;
}

/** A kind of plug or PDU to which Lightsout connects itself, and which `lightsout init` can find. */
export interface NativeOutletDriver<Keys extends NativeKeys = NativeKeys> extends OutletDriver<Keys> {
  readonly port: number;
  /** Another usual port, which `lightsout init` tries too. */
  readonly otherPort?: number;
  /** Finds out whether a device is of this kind. Sends no secret and changes nothing. If it is not, returns `undefined` or rejects. */
  probe(at: Omit<ProbeTarget, "legacy">): Promise<RecognisedOutlets | undefined>;
  open(settings: OutletSettings<Keys> & { readonly port: number }, options: RelayOptions, shared: Shared): Relay;
}

type OutletKeys = Readonly<Record<string, z.ZodType>> & Pick<typeof device, "port" | "spacing">;
type NativeKeys = OutletKeys & Pick<typeof device, "address">;

/** One entry of a machine's `mains`, with the values of its pool and `defaults`. */
export type OutletSettings<Keys extends OutletKeys> = Readonly<z.output<z.ZodObject<Keys>>>;

export interface RelayOptions {
  /** Names the outlet in errors. */
  readonly target: string;
  /** How long one request may take, in real milliseconds. Default: what suits the protocol. */
  readonly timeoutMs?: number | undefined;
}

/** What the outlets that have one device and one login know together. */
export interface Shared {
  /** The calls that this login has no right to make. */
  readonly forbidden: Set<string>;
  /** The outlets that name each meter. */
  readonly meters: Map<string, Set<string>>;
}

/** The protocol of one outlet. `createOutlets` adds what all kinds share: the permit, the queue, and the checks before an act. */
export interface Relay {
  state(signal?: AbortSignal): Promise<PowerStatus>;
  /** Awaits the gate, sends one request, and returns the answer for evidence. */
  set(on: boolean, permit: Permit): Promise<string>;
  watts(signal?: AbortSignal): Promise<number | undefined>;
  deviceId(signal?: AbortSignal): Promise<string | undefined>;
  about(signal?: AbortSignal): Promise<OutletAbout>;
  /** Finds mistakes in the settings that loading the configuration cannot see. Needs no answer from the device. */
  mistakes?(signal?: AbortSignal): Promise<readonly Misfit[]>;
}

/** What a plug or PDU reports without a login. */
export interface RecognisedOutlets extends Recognised {
  /** The port to which it has redirected. */
  readonly port?: number;
  /** It needs a login. */
  readonly locked: boolean;
  /** The value for the key `id`. */
  readonly id?: string;
  /** How many outlets it has. */
  readonly outlets?: number;
}

/** Describes a driver. The types of its functions follow from its keys. */
export const outletDriver = <Keys extends NativeKeys>(driver: NativeOutletDriver<Keys>) => driver;

/** Keys of every kind. */
export const device = {
  address: host.describe("Host name or IP address of the plug, the PDU or Home Assistant, without scheme and port."),
  port: whole(1, 65_535)
    .optional()
    .describe("Port of the device; default 80 for plugs (443 for a Shelly with tls), 161 for PDUs, 8123 for Home Assistant."),
  spacing: duration("1m").optional().describe("Minimum time between readings or actions on this device; default none."),
};

/** Keys of plugs and PDUs, which are reached directly. */
export const direct = {
  ...device,
  outlet: whole(0, 999)
    .optional()
    .describe("Outlet number, starting at 0 on a Shelly and at 1 on other devices. For a plug, defaults to the first outlet."),
  id: text("the MAC address or serial number")
    .optional()
    .describe("MAC address of the plug or serial number of the PDU. Lightsout refuses to control a different device at the same address."),
  user: user.optional().describe("User name; default admin for a plug. For a PDU, setting a user selects SNMP v3."),
  password: secret.optional().describe("Reference to the password; for SNMP v3, the authentication password."),
};

/** Refuses outlet 0 for a device that counts from 1. To Tasmota, 0 means all outlets. */
export const countedFromOne = (outlet: number | undefined): Misfit[] =>
  outlet === 0 ? [{ key: "outlet", message: "Outlet numbers on this device start at 1", fix: "Use the number shown on the device" }] : [];

/** Converts the value that a device has reported. Every value except `on` and `off` is `unknown`. */
export const statusOf = <Value>(value: Value, on: Value, off: Value, raw: string): PowerStatus => ({
  state: value === on ? "on" : value === off ? "off" : "unknown",
  raw,
});

/** The error for a device that has rejected the login, and so has done nothing. */
export const wrongLogin = (target: string, operation: string, why: string) =>
  new DeviceError("LO_BMC_AUTH", { target, operation, effect: "none" }, why, {
    hint: "Correct the credentials under mains in lightsout.yaml, and reload",
  });
