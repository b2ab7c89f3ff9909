import { type Hardware, type PartFault, type PartHealth, type PartKind, partKinds, worstHealth } from "#events";
import { type Fields, link, links, text } from "../fields.ts";
import { label, unknownHardware } from "../hardware.ts";
import { chassisOf } from "./chassis.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { type ChassisLink, chassisLinks, listingsOf, partsBelow } from "./listings.ts";
import { optional } from "./optional.ts";
import { isAtFault, type Listing, type Part, rollUpOf } from "./parts.ts";
import { createResources, type Resources } from "./resources.ts";
import type { Session } from "./session.ts";
import { readFirmware } from "./versions.ts";

/** Most faults of one kind to keep. A backplane that fails takes dozens of drives with it. */
const maxFaults = 16;

/** The links of chassis, by the path that they lead to. */
type Places = Map<string, ChassisLink>;

/** Returns `Power.hardware` for the machine of a session. */
export function createHealth(session: Session): (last?: Hardware, signal?: AbortSignal) => Promise<Hardware> {
  /** Where the last full reading found parts. Of the 42 chassis of a GB200, most have none. */
  let remembered: { readonly power: string | undefined; readonly places: Places } | undefined;

  return async (last, signal) => {
    const { service, system } = await session.system(session.reads, signal);
    const client = session.extras;
    const read = createResources(client, service.expand, signal);
    const whole = rollUpOf(system);
    // A verdict that has changed is a reason to look at every part.
    const before = last?.system === whole ? last : undefined;
    // Some BMCs list no fans while the machine is off.
    const power = text(system, "PowerState");
    const known = before && remembered?.power === power ? remembered?.places : undefined;
    const places = known ?? placesIn(await readChassis(read, client, service, signal));
    const trusts = (kind: PartKind) => before?.parts[kind] === "ok";
    const inChassis = (name: ChassisLink, partsAt: (path: string) => Promise<readonly Part[]>) => () =>
      partsBelow([...places], async ([path, leads]) => {
        if (leads !== name) return [];
        const found = await partsAt(path);
        if (!known && found.length === 0) places.delete(path);
        return found;
      });
    const listings = listingsOf({ read, system, inChassis, trusts });

    const parts = { ...unknownHardware.parts };
    const faults: PartFault[] = [];
    for (const kind of partKinds) {
      const found = await readKind(listings[kind], trusts(kind));
      parts[kind] = found.health;
      faults.push(...faultsOf(kind, found.parts));
    }
    remembered = { power, places };
    const partial = read.isIncomplete() && ({ isPartial: true } as const);
    return { firmware: await readFirmware(read, service, system), parts, system: whole, faults, ...partial };
  };
}

/** Where a BMC has only one system, every chassis serves it. Enclosures of drives often do not say so. */
async function readChassis(read: Resources, client: Client, service: Service, signal?: AbortSignal): Promise<readonly Fields[]> {
  if (service.others.length === 0) return [...(await read.all(service.allChassis)), await read.one(service.chassis)];
  const found: Fields[] = [];
  const collect = async (): Promise<void> => {
    for await (const { body } of chassisOf(client, service, signal)) found.push(body);
  };
  await optional(client, signal, { skipBusy: true }).attempt(collect());
  return found;
}

function placesIn(chassis: readonly Fields[]): Places {
  const places: Places = new Map();
  for (const body of chassis) {
    for (const name of chassisLinks) {
      const path = link(body, name);
      if (path !== undefined) places.set(path, name);
    }
    for (const path of links(body, "Links", "Drives")) places.set(path, "Drive");
  }
  return places;
}

/**
 * The first listing that knows the health of any part decides. The others list the same parts under other names, so they add a fault only
 * if it is certain to be another one. They are left out for a kind that was healthy and still is.
 */
async function readKind(listings: readonly Listing[], wasHealthy: boolean): Promise<{ health: PartHealth; parts: readonly Part[] }> {
  let first: PartHealth | undefined;
  const faulty: Part[] = [];
  for (const listing of listings) {
    const parts = await listing();
    const healths = parts.flatMap(({ health }) => (health === "absent" ? [] : health));
    if (healths.some((health) => health !== "unknown")) first ??= worstHealth(healths);
    const told = new Set(faulty.flatMap(({ name, serial }) => [name, serial]));
    const isAnother = ({ name, serial }: Part) => serial !== undefined && !told.has(serial) && !told.has(name);
    faulty.push(...parts.filter((part) => isAtFault(part) && (told.size === 0 || isAnother(part))));
    if (wasHealthy && first === "ok") break;
  }
  return { health: worstHealth([first ?? "unknown", ...faulty.filter(isAtFault).map(({ health }) => health)]), parts: faulty };
}

function faultsOf(kind: PartKind, parts: readonly Part[]): PartFault[] {
  const failedFirst = parts.filter(isAtFault).sort((a, b) => Number(b.health === "failed") - Number(a.health === "failed"));
  return failedFirst.slice(0, maxFaults).map(({ health, name, raw, serial }) => ({
    kind,
    health,
    ...(name && { name: label(name) }),
    ...(serial && { serial: label(serial) }),
    raw: label(raw),
  }));
}
