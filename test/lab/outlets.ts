import { randomBytes } from "node:crypto";
import type { OutletKind } from "#adapters/power/mains/drivers.ts";
import type { Host } from "./host.ts";
import { createRelay, type OutletDevice } from "./outlet-relay.ts";
import type { SimulatedPdu } from "./pdu.ts";
import { homeAssistant, servePlug, shellyFirst, shellyLater, tasmota } from "./plugs.ts";
import type { WebService } from "./web-service.ts";

/** A simulated plug, PDU or Home Assistant. */
export interface SimulatedOutlets extends OutletDevice {
  readonly port: number;
  /** The entry in `mains:` for the relay with this index. `secret` is the reference to the device's password, if it has one. */
  keys(index?: number, secret?: string): Readonly<Record<string, unknown>>;
  readonly web?: WebService;
  readonly pdu?: SimulatedPdu;
  close(): Promise<void>;
}

export interface OutletsOptions {
  /** The password, token or community. Home Assistant needs one. */
  readonly password?: string;
  /** @default "127.0.0.1" */
  readonly address?: string;
  /** Of a Shelly. @default 2 */
  readonly generation?: 1 | 2;
  /** Of a Shelly: for how many requests a nonce is good. */
  readonly nonceUses?: number;
  /** Of Tasmota: its words for off and on. */
  readonly words?: readonly [string, string];
  /** Of Home Assistant: fields that replace those in the states of its switches. */
  readonly instead?: object;
  /** Of a PDU: `keys` names the user of SNMP v3 instead of the community. */
  readonly v3?: boolean;
}

/** Starts a device with one outlet for each of `hosts`; `undefined` is an outlet that feeds nothing. All are on. */
export async function startOutlets(
  kind: OutletKind,
  hosts: readonly (Host | undefined)[],
  options: OutletsOptions = {},
): Promise<SimulatedOutlets> {
  const { address = "127.0.0.1", password } = options;
  const device: OutletDevice = {
    ...{ address, password, relays: hosts.map(createRelay), id: `A8032A${randomBytes(3).toString("hex").toUpperCase()}` },
    faults: { offline: false, losesAnswers: false },
    settings: { afterOutage: "last", timer: 0 },
  };
  const described = ({ close, port }: Pick<SimulatedOutlets, "port" | "close">, secretKey: string, own: (index: number) => object) => ({
    ...{ ...device, port, close },
    keys: (index = 0, secret?: string) => ({ kind, address, port, ...own(index), ...(secret !== undefined && { [secretKey]: secret }) }),
  });
  const plug = async (handle: Parameters<typeof servePlug>[1], secretKey: string, own: (index: number) => object) => {
    const web = await servePlug(device, handle);
    return { ...described({ port: Number(new URL(web.url).port), close: web.close }, secretKey, own), web };
  };
  if (kind === "shelly")
    return plug(options.generation === 1 ? shellyFirst(device) : shellyLater(device, options.nonceUses), "password", (outlet) => ({
      outlet,
    }));
  if (kind === "tasmota") return plug(tasmota(device, options.words), "password", (index) => ({ outlet: index + 1 }));
  if (kind === "homeassistant") {
    const entities = (index: number) => ({ entity: `switch.outlet_${index + 1}`, meter: `sensor.outlet_${index + 1}_power` });
    return plug(homeAssistant(device, options.instead), "token", (index) => ({ ...entities(index), tls: { plain: true } }));
  }
  const pdu = await (await import("./pdu.ts")).startPdu(kind, device);
  const own = (index: number) => ({ outlet: index + 1, ...(options.v3 && { user: "lightsout" }) });
  return { ...described(pdu, options.v3 ? "password" : "community", own), pdu };
}
