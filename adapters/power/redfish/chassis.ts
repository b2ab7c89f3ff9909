import { type Fields, link, links, text } from "../fields.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { optional } from "./optional.ts";
import { idOf, isSamePath } from "./paths.ts";

/** Most chassis to read: a DGX H100 lists 47. */
const maxChassis = 128;

/** The values of ChassisType for something inside a machine. */
const parts: readonly string[] = ["Card", "Component", "Module", "Zone", "StorageEnclosure", "Expansion", "Sidecar"];
/** The values of ChassisType for one machine in an enclosure. */
const sleds: readonly string[] = ["Sled", "Blade", "Cartridge"];

/** A chassis that belongs to a machine. */
export interface Chassis {
  readonly path: string;
  readonly body: Fields;
  /** It is a board or a module, and not the box. */
  readonly isPart: boolean;
  /** It holds other machines too. */
  readonly isShared: boolean;
}

/** Whether a chassis is a rack or an enclosure of sleds. The BMC of a sled links to it, but knows nothing of the other sleds. */
async function holdsSleds(client: Client, chassis: Fields, signal?: AbortSignal): Promise<boolean> {
  const type = text(chassis, "ChassisType") ?? "";
  if (type !== "Enclosure") return ["Rack", "RackGroup", "Row", "Pod"].includes(type);
  for (const path of links(chassis, "Links", "Contains").slice(0, 8)) {
    if (sleds.includes(text(await optional(client, signal).one(path), "ChassisType") ?? "")) return true;
  }
  return false;
}

/**
 * Yields the chassis of a machine until the caller stops: first those that its system links to, then those that link to its system or are
 * the box around one of its parts. A GB200 links only to the board of its BMC.
 */
export async function* chassisOf(client: Client, service: Service, signal?: AbortSignal): AsyncGenerator<Chassis> {
  const read = async (path: string): Promise<Chassis> => {
    const body = await optional(client, signal).one(path);
    const isShared =
      links(body, "Links", "ComputerSystems").some((one) => service.others.some((other) => isSamePath(one, other))) ||
      (await holdsSleds(client, body, signal));
    return { path, body, isPart: parts.includes(text(body, "ChassisType") ?? ""), isShared };
  };
  const linked = service.chassis === undefined ? [] : [service.chassis, ...links(service.shape, "Links", "Chassis").slice(1, maxChassis)];
  const boxes: string[] = [];
  for (const path of linked) {
    const chassis = await read(path);
    const around = chassis.isPart ? link(chassis.body, "Links", "ContainedBy") : undefined;
    if (around !== undefined) boxes.push(around);
    yield chassis;
  }
  for (const path of (await optional(client, signal).members(service.allChassis)).slice(0, maxChassis)) {
    if (linked.some((one) => isSamePath(one, path))) continue;
    const chassis = await read(path);
    const systems = links(chassis.body, "Links", "ComputerSystems");
    // A Cray EX has no links in either direction, but a node's system and its blade have the same id.
    const isUnlinkedSled = linked.length === 0 && systems.length === 0 && sleds.includes(text(chassis.body, "ChassisType") ?? "");
    const holdsIt = isUnlinkedSled ? idOf(path) === idOf(service.system) : systems.some((one) => isSamePath(one, service.system));
    if (holdsIt || (service.others.length === 0 && boxes.some((one) => isSamePath(one, path)))) yield chassis;
  }
}
