import type { Hardware } from "#events";
import { type Fields, link, text } from "../fields.ts";
import { firmwareOf } from "../hardware.ts";
import type { Service } from "./discovery.ts";
import { idOf } from "./paths.ts";
import type { Resources } from "./resources.ts";

/** How the firmware inventory lists a component. */
interface Component {
  readonly id: RegExp;
  readonly name: RegExp;
}

// Dell's ids have the number of the component.
const bios: Component = { id: /(^|[._-])(BIOS|UEFI)$|^Installed-159-/i, name: /^((System )?(BIOS|UEFI)( Firmware)?|System ROM)$/i };
const bmc: Component = { id: /^BMC$/i, name: /^(BMC( Firmware)?|Integrated (Dell )?Remote Access Controller)$/i };

/** Ids of images that do not run. */
const inactive = /previous|available|backup|golden|staging|pending|recovery|redundant/i;
/** Ids that do not say which component they are. */
const numbered = /^\d+$|^(Installed|Current)-/;
/** Most entries to read for their names. */
const maxEntries = 48;

/** The versions in the system and its manager, or else those in the firmware inventory, where Cray, NVIDIA and some Dells have them. */
export async function readFirmware(read: Resources, service: Service, system: Fields): Promise<Hardware["firmware"]> {
  let inventory: readonly string[] | undefined;
  const inInventory = async (component: Component): Promise<string | undefined> => {
    inventory ??= await read.members(link(await read.one(service.updates), "FirmwareInventory"));
    return text(await findEntry(read, service, inventory, component), "Version");
  };
  return firmwareOf(
    text(system, "BiosVersion") ?? (await inInventory(bios)),
    text(await read.one(service.manager), "FirmwareVersion") ?? (await inInventory(bmc)),
  );
}

async function findEntry(read: Resources, service: Service, inventory: readonly string[], { id, name }: Component): Promise<Fields> {
  const byId = inventory.filter((path) => id.test(idOf(path)) && !inactive.test(idOf(path)));
  // A blade has a BIOS for each of its systems, and their names do not tell them apart.
  const own = byId.length === 1 ? byId[0] : byId.find((path) => idOf(path).startsWith(`${idOf(service.system)}.`));
  if (own !== undefined || service.others.length > 0) return read.one(own);
  for (const path of inventory.filter((one) => numbered.test(idOf(one))).slice(0, maxEntries)) {
    const entry = await read.one(path);
    if (name.test(text(entry, "Name") ?? "") && text(entry, "Status", "State") !== "StandbySpare") return entry;
  }
  return {};
}
