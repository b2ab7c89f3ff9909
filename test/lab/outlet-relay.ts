import type { Host } from "./host.ts";

/** The relay of one simulated outlet. */
export interface SimulatedRelay {
  isOn(): boolean;
  /** An order that has arrived over the network. */
  order(on: boolean): void;
  /** Switches as the button on the device does. */
  press(on: boolean): void;
  /** Its share of what its host draws. */
  watts(): number;
  /** The orders so far, oldest first. */
  readonly orders: readonly boolean[];
  /** When it last switched, in milliseconds since the epoch. May be changed. */
  changedAt: number;
  /** `stuck`: it takes orders, stays as it is, and says so. `welded`: it says off, and still feeds its host. */
  fault: "stuck" | "welded" | undefined;
}

/** For each host, whether each of its power supplies has mains. */
const supplies = new WeakMap<Host, (() => boolean)[]>();

/** Creates a relay that is on. A host that is behind several relays loses mains only when all of them are off. */
export function createRelay(host: Host | undefined): SimulatedRelay {
  let on = true;
  const orders: boolean[] = [];
  const feeds = () => on || relay.fault === "welded";
  const all = (host && supplies.get(host)) ?? [];
  all.push(feeds);
  if (host) supplies.set(host, all);
  const live = () => all.filter((supply) => supply()).length;
  const relay: SimulatedRelay = {
    orders,
    changedAt: Date.now(),
    fault: undefined,
    isOn: () => on,
    order(wanted) {
      orders.push(wanted);
      relay.press(wanted);
    },
    press(wanted) {
      if (relay.fault === "stuck") return;
      const had = live() > 0;
      if (on !== wanted) relay.changedAt = Date.now();
      on = wanted;
      if (had !== live() > 0) host?.mains(!had);
    },
    watts: () => (host && feeds() ? host.watts() / live() : 0),
  };
  return relay;
}

/** What can go wrong between Lightsout and a plug or PDU. */
export interface OutletFaults {
  /** It neither does nor answers anything. */
  offline: boolean;
  /** It carries out orders, but its answers to them are lost. */
  losesAnswers: boolean;
  /** A Shelly forgets each nonce at once, as when other clients fill its slots. */
  dropsNonces?: boolean;
}

/** What all simulators of plugs and PDUs are given. */
export interface OutletDevice {
  readonly relays: readonly SimulatedRelay[];
  readonly faults: OutletFaults;
  /** Its MAC address, which a PDU reports as its serial number. */
  readonly id: string;
  readonly address: string;
  readonly password: string | undefined;
  /** It has one meter for all its relays. */
  readonly oneMeter?: boolean | undefined;
  /** All may be changed. `timer` is the seconds after which a plug switches off by itself. */
  readonly settings: { afterOutage: "last" | "off"; timer: number };
}
