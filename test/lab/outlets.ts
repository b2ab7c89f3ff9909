import { randomBytes } from "node:crypto";
import type { NativeOutletKind } from "#adapters/power/mains/drivers.ts";
import { type HomeAssistantOptions, homeAssistant } from "./home-assistant.ts";
import type { Host } from "./host.ts";
import { createRelay, type OutletDevice } from "./outlet-relay.ts";
import type { SimulatedPdu } from "./pdu.ts";
import { type PlugHttps, serveHttps, servePlug, shellyFirst, shellyLater, tasmota } from "./plugs.ts";
import type { WebService } from "./web-service.ts";

/** A simulated plug, PDU or Home Assistant. */
export interface SimulatedOutlets extends OutletDevice {
  readonly port: number;
  /** The entry in `mains:` for the relay with this index. `secret` is the reference to the device's password, if it has one. */
  keys(index?: number, secret?: string): Readonly<Record<string, unknown>>;
  readonly web?: WebService;
  readonly https?: PlugHttps;
  readonly pdu?: SimulatedPdu;
  close(): Promise<void>;
}

export interface OutletsOptions extends HomeAssistantOptions {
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
  /** Of a Shelly: it was made with firmware 2.0, so it speaks only HTTPS. */
  readonly https?: boolean;
  /** Of Tasmota and a first Shelly: it has one meter for all its relays. */
  readonly oneMeter?: boolean;
  /** Of a PDU: `keys` names the user of SNMP v3 instead of the community. */
  readonly v3?: boolean;
}

/** Starts a device with one outlet for each of `hosts`; `undefined` is an outlet that feeds nothing. All are on. */
export async function startOutlets(
  kind: NativeOutletKind,
  hosts: readonly (Host | undefined)[],
  options: OutletsOptions = {},
): Promise<SimulatedOutlets> {
  const { address = "127.0.0.1", password } = options;
  const device: OutletDevice = {
    ...{ address, password, relays: hosts.map(createRelay), id: `A8032A${randomBytes(3).toString("hex").toUpperCase()}` },
    oneMeter: options.oneMeter,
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
  if (kind === "shelly" && options.https) {
    const web = await servePlug(device, shellyLater(device, options.nonceUses));
    const https = await serveHttps(web, address);
    return { ...described(https, "password", (outlet) => ({ outlet, tls: { pin: https.fingerprint } })), web, https };
  }
  if (kind === "shelly")
    return plug(options.generation === 1 ? shellyFirst(device) : shellyLater(device, options.nonceUses), "password", (outlet) => ({
      outlet,
    }));
  if (kind === "tasmota") return plug(tasmota(device, options.words), "password", (index) => ({ outlet: index + 1 }));
  if (kind === "homeassistant") {
    const entities = (index: number) => ({ entity: `switch.outlet_${index + 1}`, meter: `sensor.outlet_${index + 1}_power` });
    return plug(homeAssistant(device, options), "token", (index) => ({ ...entities(index), tls: { plain: true } }));
  }
  const pdu = await (await import("./pdu.ts")).startPdu(kind, device);
  const own = (index: number) => ({ outlet: index + 1, ...(options.v3 && { user: "lightsout" }) });
  return { ...described(pdu, options.v3 ? "password" : "community", own), pdu };
}
