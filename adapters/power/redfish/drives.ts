import { present } from "#events";
import { at, type Fields, link, links, text } from "../fields.ts";
import type { Drive } from "../port.ts";
import { createResources } from "./resources.ts";
import type { Session } from "./session.ts";

/** Implements `Power.drives`. */
export async function readDrives(session: Session, signal?: AbortSignal): Promise<readonly Drive[]> {
  const { service, system } = await session.system(session.reads, signal);
  const read = createResources(session.extras, service.expand, signal);
  const drives = new Map<string, Drive>();
  for (const storage of await read.all(link(system, "Storage"))) {
    const volumes = await read.all(link(storage, "Volumes"));
    const inArrays = volumes.filter(isArray).flatMap((volume) => links(volume, "Links", "Drives"));
    for (const path of links(storage, "Drives").filter((one) => !inArrays.includes(one))) {
      const drive = driveOf(await read.one(path));
      if (drive) drives.set(drive.serial, drive);
    }
  }
  return [...drives.values()];
}

/** Dell also lists a volume for each drive that it passes through. */
const isArray = (volume: Fields): boolean =>
  (text(volume, "RAIDType") ?? "None") !== "None" || (text(volume, "VolumeType") ?? "RawDevice") !== "RawDevice";

function driveOf(body: Fields): Drive | undefined {
  const serial = text(body, "SerialNumber")?.trim();
  if (!serial || text(body, "Status", "State") === "Absent") return undefined;
  const size = at(body, "CapacityBytes");
  return { serial, ...present({ model: text(body, "Model")?.trim(), size: typeof size === "number" ? size : undefined }) };
}
