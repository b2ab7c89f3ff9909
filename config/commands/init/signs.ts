import { type Identity, present, serialsIn, uuidByteOrders } from "#events";

/** The values by which a machine may be known. */
export interface Signs extends Identity {
  readonly macs: readonly string[];
  readonly address?: string | undefined;
  readonly disk?: { readonly serial?: string | undefined; readonly wwid?: string | undefined } | undefined;
}

const ofUuid = (uuid = ""): string[] => uuidByteOrders(uuid).map((order) => `uuid ${order}`);
const of = (kind: string, value: string | undefined): string[] => (value === undefined ? [] : [`${kind} ${value.trim().toLowerCase()}`]);

const keysOf = (signs: Signs): string[] => [
  ...ofUuid(signs.uuid),
  ...serialsIn(signs).flatMap((serial) => of("serial", serial)),
  ...signs.macs.flatMap((mac) => of("mac", mac)),
  ...of("address", signs.address),
  ...of("disk", signs.disk?.serial),
  ...of("wwid", signs.disk?.wwid),
];

/** Groups items of which each has any number of keys. */
export function byKey<Item>(items: readonly Item[], keysIn: (item: Item) => readonly string[]): ReadonlyMap<string, readonly Item[]> {
  const index = new Map<string, Item[]>();
  for (const item of items) {
    for (const key of keysIn(item)) {
      if (!index.get(key)?.push(item)) index.set(key, [item]);
    }
  }
  return index;
}

/** Returns a function that finds the machines that have one of the given values, without looking at the others. */
export function createLookup<Item extends Signs>(machines: readonly Item[]): (signs: Signs) => readonly Item[] {
  const index = byKey(machines, keysOf);
  return (signs) => [...new Set(keysOf(signs).flatMap((key) => index.get(key) ?? []))];
}

/** What one source says of one machine. */
export interface Held {
  readonly owner: unknown;
  readonly signs: Signs;
}

/** Returns a function that leaves out the values that another owner has too: a value that machines share identifies nothing. */
export function createUnshared(held: readonly Held[]): <Given extends Signs>(owner: unknown, signs: Given) => Given {
  const index = byKey(held, ({ signs }) => keysOf(signs));
  return (owner, signs) => {
    const isOwn = (keys: readonly string[]): boolean => keys.every((key) => (index.get(key) ?? []).every((one) => one.owner === owner));
    const own = (kind: string, value: string | undefined) => (isOwn(of(kind, value)) ? value : undefined);
    const { address, disk, macs, otherSerials, serial, uuid } = signs;
    return {
      ...signs,
      uuid: isOwn(ofUuid(uuid)) ? uuid : undefined,
      serial: own("serial", serial),
      otherSerials: otherSerials?.filter((one) => own("serial", one)),
      macs: macs.filter((mac) => own("mac", mac)),
      address: own("address", address),
      disk: disk && present({ serial: own("disk", disk.serial), wwid: own("wwid", disk.wwid) }),
    };
  };
}
