import { isPlaceholderSerial, isPlaceholderUuid, normaliseUuid, sameUuid, uuidByteOrders } from "#events";
import type { Bootable } from "./port.ts";

/** What a machine sends about itself when it requests its script. It may send several values for a key. */
export interface Seen {
  readonly uuids: readonly string[];
  readonly serials: readonly string[];
  readonly macs: readonly string[];
}

/**
 * The identified machine, or why there is none. `macAlone`: only the MAC identifies the machine, although the inventory also has its uuid
 * or serial. Everybody on the machine's network can see its MAC.
 */
export type Found = { readonly machine: Bootable; readonly macAlone: boolean } | { readonly machine?: undefined; readonly why: string };

interface Index {
  readonly of: readonly Bootable[];
  readonly uuids: ReadonlyMap<string, ReadonlySet<Bootable>>;
  readonly serials: ReadonlyMap<string, ReadonlySet<Bootable>>;
  readonly macs: ReadonlyMap<string, ReadonlySet<Bootable>>;
}

/**
 * Identifies machines by uuid (in any known byte order), serial and MAC. At least one value must match the machine, and no value may match
 * another machine or contradict the inventory. Placeholder values are ignored. In doubt, no machine is returned.
 */
export function createIdentifier(machines: () => readonly Bootable[]): (seen: Seen) => Found {
  let index: Index | undefined;
  return (seen) => {
    const all = machines();
    if (index?.of !== all) index = indexOf(all);
    return find(index, seen);
  };
}

/** Also identifies a machine by its uuid or MAC if the serial that it sends is not the inventory's, but one of `serialsOf` that machine. */
export function withOtherSerials(
  identify: (seen: Seen) => Found,
  serialsOf: ((machine: string) => Promise<readonly string[]>) | undefined,
): (seen: Seen) => Promise<Found> {
  return async (seen) => {
    const found = identify(seen);
    const { machine } = found.machine || seen.serials.length === 0 ? {} : identify({ ...seen, serials: [] });
    if (!machine || !serialsOf) return found;
    const own = (await serialsOf(machine.name)).map(normaliseSerial);
    if (!seen.serials.every((one) => own.includes(normaliseSerial(one)))) return found;
    return identify({ ...seen, serials: machine.serial === undefined ? [] : [machine.serial] });
  };
}

function find(index: Index, seen: Seen): Found {
  const uuids = distinct(seen.uuids.filter((one) => !isPlaceholderUuid(one)).map((one) => normaliseUuid(one) ?? ""));
  const serials = distinct(seen.serials.filter((one) => !isPlaceholderSerial(one)).map(normaliseSerial));
  const macs = distinct(seen.macs.map(normaliseMac).filter((one) => one !== undefined));
  if (uuids.length > 1 || serials.length > 1) return { why: "it sent more than one uuid or serial" };
  const named = [
    ...uuids.map((one) => index.uuids.get(one)),
    ...serials.map((one) => index.serials.get(one)),
    ...macs.map((one) => index.macs.get(one)),
  ].filter((one) => one !== undefined);
  const found = new Set(named.flatMap((set) => [...set]));
  const [machine] = found;
  if (!machine) return { why: "no machine of the inventory has its uuid, serial or MAC" };
  if (found.size > 1) return { why: `it could be ${list([...found])}` };
  const { name } = machine;
  const uuid = machine.uuid === undefined || isPlaceholderUuid(machine.uuid) ? undefined : machine.uuid;
  if (uuid !== undefined && uuids.some((one) => !sameUuid(one, uuid))) return { why: `${name} has another uuid` };
  const serial = machine.serial === undefined || isPlaceholderSerial(machine.serial) ? undefined : normaliseSerial(machine.serial);
  if (serial !== undefined && serials.some((one) => one !== serial)) return { why: `${name} has another serial` };
  const own = machine.macs.map(normaliseMac);
  if (own.length > 0 && macs.some((one) => !own.includes(one))) return { why: `${name} has no such MAC in the inventory` };
  const sentIdentity = (uuid !== undefined && uuids.length > 0) || (serial !== undefined && serials.length > 0);
  return { machine, macAlone: !sentIdentity && (uuid ?? serial) !== undefined };
}

function indexOf(machines: readonly Bootable[]): Index {
  const uuids = new Map<string, Set<Bootable>>();
  const serials = new Map<string, Set<Bootable>>();
  const macs = new Map<string, Set<Bootable>>();
  for (const machine of machines) {
    const { uuid, serial } = machine;
    if (uuid !== undefined && !isPlaceholderUuid(uuid)) for (const order of uuidByteOrders(uuid)) put(uuids, order, machine);
    if (serial !== undefined && !isPlaceholderSerial(serial)) put(serials, normaliseSerial(serial), machine);
    for (const mac of machine.macs) put(macs, normaliseMac(mac), machine);
  }
  return { of: machines, uuids, serials, macs };
}

function put(map: Map<string, Set<Bootable>>, key: string | undefined, machine: Bootable): void {
  if (key === undefined) return;
  const set = map.get(key);
  if (set) set.add(machine);
  else map.set(key, new Set([machine]));
}

/**
 * Normalises a MAC address to lower-case pairs with colons. iPXE also writes dashes or no separator. `undefined` for zero and multicast
 * addresses.
 */
export function normaliseMac(text: string): string | undefined {
  const hex = /^[0-9a-f]{2}(([:-]?)[0-9a-f]{2})(\2[0-9a-f]{2}){4}$/.test(text.toLowerCase()) ? text.toLowerCase().replace(/[:-]/g, "") : "";
  if (hex === "" || /^0+$/.test(hex) || Number.parseInt(hex.slice(0, 2), 16) % 2 === 1) return undefined;
  return hex.replace(/(..)(?=.)/g, "$1:");
}

/**
 * Normalises a serial as `sameSerial` does, and replaces `+` by a space: older iPXE decodes its own encoding again, and `+` in a query
 * means a space.
 */
const normaliseSerial = (serial: string) => serial.replaceAll("+", " ").trim().toLowerCase();
const distinct = <T>(values: readonly T[]): T[] => [...new Set(values)];
const list = (machines: readonly Bootable[]) => {
  const names = machines.map(({ name }) => name).sort();
  return names.length > 4 ? `any of ${names.length} machines` : names.join(" or ");
};
