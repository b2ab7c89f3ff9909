import { type Fields, link, text } from "../../fields.ts";
import type { FirmwareTask } from "../../firmware/port.ts";
import type { Resources } from "../resources.ts";

/** OpenBMC cancels a task after five minutes without progress, but the flash goes on. Only its firmware inventory shows the real state. */
export async function withInventory(cancelled: FirmwareTask, updates: Fields, read: Resources): Promise<FirmwareTask> {
  const entries = await read.all(link(updates, "FirmwareInventory"));
  const isUpdating = entries.some((entry) => text(entry, "Status", "State") === "Updating");
  if (isUpdating || read.isIncomplete()) {
    const raw = `Cancelled, but the firmware inventory ${isUpdating ? "has an entry that is Updating" : "cannot be read"}`;
    return { ...cancelled, state: "running", raw };
  }
  const hasFailed = entries.some((entry) => (text(entry, "Status", "Health") ?? "OK") !== "OK");
  return hasFailed ? cancelled : { ...cancelled, isAbandoned: true };
}
