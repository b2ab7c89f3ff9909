import type { PartKind } from "#events";
import { at, type Fields, link, links, list, text } from "../fields.ts";
import { type Listing, type Listings, type Part, partsOf, rollUpOf, vouches, withRedundancy, withRollUp } from "./parts.ts";
import type { Resources } from "./resources.ts";

/** The links of a chassis that lead to parts. */
export const chassisLinks = ["Power", "PowerSubsystem", "Thermal", "ThermalSubsystem", "Drives"] as const;
/** `Drive`: a single one, from `Links.Drives`. */
export type ChassisLink = (typeof chassisLinks)[number] | "Drive";

interface Sources {
  readonly read: Resources;
  readonly system: Fields;
  /** Reads the parts behind this link of every chassis of the system. */
  readonly inChassis: (name: ChassisLink, parts: (path: string) => Promise<readonly Part[]>) => Listing;
  /** Whether a healthy roll-up may stand for the parts of this kind. */
  readonly trusts: (kind: PartKind) => boolean;
}

const healthy: readonly Part[] = [{ health: "ok", raw: "" }];
const unreadable: readonly Part[] = [{ health: "unknown", raw: "" }];
const isMissing = (resource: Fields): boolean => Object.keys(resource).length === 0;

/** Reads the parts below each item, one request at a time. */
export async function partsBelow<Item>(items: readonly Item[], parts: (item: Item) => Promise<readonly Part[]>): Promise<Part[]> {
  const found: Part[] = [];
  for (const item of items) found.push(...(await parts(item)));
  return found;
}

/** Where Redfish lists parts. The older schemas come first, because they hold all supplies or all fans in one resource. */
export function listingsOf(sources: Sources): Listings {
  const { inChassis, read, trusts } = sources;
  const inline = (name: ChassisLink, key: string) =>
    inChassis(name, async (path) => {
      const owner = await read.one(path);
      return isMissing(owner) ? unreadable : withRedundancy(partsOf(list(owner, key)), owner, "Redundancy");
    });
  const subsystem = (kind: PartKind, name: ChassisLink, key: string, redundancy: string) =>
    inChassis(name, async (path) => {
      const owner = await read.one(path);
      if (isMissing(owner)) return unreadable;
      return withRedundancy(trusts(kind) && vouches(owner) ? healthy : partsOf(await read.all(link(owner, key))), owner, redundancy);
    });
  return {
    supply: [inline("Power", "PowerSupplies"), subsystem("supply", "PowerSubsystem", "PowerSupplies", "PowerSupplyRedundancy")],
    fan: [inline("Thermal", "Fans"), subsystem("fan", "ThermalSubsystem", "Fans", "FanRedundancy")],
    memory: [() => readMemory(sources)],
    drive: [
      () => readStorage(sources),
      inChassis("Drives", async (path) => partsOf(await read.all(path))),
      () => readSimpleStorage(sources),
      () => readSmartStorage(sources),
      inChassis("Drive", async (path) => partsOf([await read.one(path)])),
    ],
  };
}

async function readMemory({ read, system, trusts }: Sources): Promise<readonly Part[]> {
  const [summary, modules] = [at(system, "MemorySummary"), link(system, "Memory")];
  if (rollUpOf(summary) === "ok" && (trusts("memory") || modules === undefined)) return healthy;
  return withRollUp(partsOf(await read.all(modules)), summary);
}

async function readStorage({ read, system, trusts }: Sources): Promise<readonly Part[]> {
  return partsBelow(await read.all(link(system, "Storage")), async (storage) => {
    if (isMissing(storage)) return unreadable;
    const paths = links(storage, "Drives");
    if (paths.length > 0 && trusts("drive") && vouches(storage)) return healthy;
    const drives: Fields[] = [];
    for (const path of paths) drives.push(await read.one(path));
    return withRollUp(partsOf(drives), storage, text(storage, "Name"));
  });
}

async function readSimpleStorage({ read, system }: Sources): Promise<readonly Part[]> {
  return partsBelow(await read.all(link(system, "SimpleStorage")), async (controller) =>
    isMissing(controller) ? unreadable : withRollUp(partsOf(list(controller, "Devices")), controller, text(controller, "Name")),
  );
}

/** Up to iLO 5, the drives behind a Smart Array may be listed only here. */
async function readSmartStorage({ read, system }: Sources): Promise<readonly Part[]> {
  const storage = await read.one(link(system, "Oem", "Hpe", "Links", "SmartStorage") ?? link(system, "Oem", "Hp", "Links", "SmartStorage"));
  return partsBelow(await read.all(link(storage, "Links", "ArrayControllers")), async (controller) => {
    if (isMissing(controller)) return unreadable;
    return withRollUp(partsOf(await read.all(link(controller, "Links", "PhysicalDrives"))), controller, text(controller, "Model"));
  });
}
