import type { Machine } from "../../inventory/port.ts";
import { hostInUrl } from "../../url-host.ts";
import { command } from "./command/driver.ts";
import type { OutletDriver, OutletSettings } from "./driver.ts";
import { homeAssistant } from "./home-assistant.ts";
import { apc, apcRpdu, raritan } from "./pdu.ts";
import { shelly } from "./shelly.ts";
import { tasmota } from "./tasmota.ts";

/** The kinds to which Lightsout connects itself. Any other device is reached through `command`. */
export const nativeOutletDrivers = { shelly, tasmota, homeassistant: homeAssistant, apc, "apc-rpdu": apcRpdu, raritan };

export type NativeOutletKind = keyof typeof nativeOutletDrivers;
export const nativeOutletKinds = Object.keys(nativeOutletDrivers) as readonly NativeOutletKind[];

/** Every kind of outlet, by its `mains.kind` in `lightsout.yaml`. */
export const outletDrivers = { ...nativeOutletDrivers, command };

type OutletKind = keyof typeof outletDrivers;
export const outletKinds = Object.keys(outletDrivers) as readonly OutletKind[];

/** One entry of a machine's `mains`, with the values of its pool and `defaults`. */
export type AnyOutlet = {
  [Kind in OutletKind]: { readonly kind: Kind } & ((typeof outletDrivers)[Kind] extends OutletDriver<infer Keys>
    ? OutletSettings<Keys>
    : never);
}[OutletKind];

function usualPortOf(outlet: AnyOutlet): number | undefined {
  const { port, tlsPort = port }: OutletDriver = outletDrivers[outlet.kind];
  return "tls" in outlet && outlet.tls && outlet.tls.verify !== "plain" ? tlsPort : port;
}

/** The port of the outlet's device: the configured one, or the usual one. */
export const outletPort = (outlet: AnyOutlet): number | undefined => outlet.port ?? usualPortOf(outlet);

/** The address of the outlet's device, with its port unless that is the usual one. Empty if only a program knows the device. */
export function deviceOf(outlet: AnyOutlet): string {
  if (outlet.address === undefined) return "";
  return outletPort(outlet) === usualPortOf(outlet) ? outlet.address : `${hostInUrl(outlet.address)}:${outlet.port}`;
}

/** Where an outlet is, such as `10.0.30.2 outlet 5`. Two entries with the same place mean the same outlet. */
export function placeOf(outlet: AnyOutlet): string {
  const driver: OutletDriver = outletDrivers[outlet.kind];
  return `${deviceOf(outlet)} ${driver.which(outlet)}`.trim();
}

/** The name of an outlet, such as `apc 10.0.30.2 outlet 5`. */
export const outletName = (outlet: AnyOutlet): string => `${outlet.kind} ${placeOf(outlet)}`;

/** An outlet as the inventory knows it, without credentials. */
export function outletFacts(outlet: AnyOutlet): NonNullable<Machine["mains"]>[number] {
  const driver: OutletDriver = outletDrivers[outlet.kind];
  return { kind: outlet.kind, name: outletName(outlet), ...(driver.isUnmetered?.(outlet) && { isUnmetered: true }) };
}
