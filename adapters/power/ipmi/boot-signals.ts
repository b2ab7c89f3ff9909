import type { BootSignals } from "../port.ts";
import { getDeviceId } from "./commands/app.ts";
import { getSelRoom, isBootRecord } from "./commands/sel.ts";
import type { Conversation } from "./conversation.ts";
import { readNewest } from "./eventlog.ts";

/** How many records are searched for the last boot. */
const depth = 64;

/** Returns a reader of the only boot signal that IPMI has: the newest boot record in the system event log. */
export function createBootSignals(): (bmc: Conversation, withLog: boolean) => Promise<BootSignals> {
  /** Each record takes a request, so the log is searched again only when it has changed. */
  let searched: { readonly newest: string | undefined; readonly log: string | undefined } | undefined;
  return async (bmc, withLog) => {
    const { firmware, hasSel } = await bmc.need(getDeviceId);
    if (!withLog || !hasSel || !(await bmc.need(getSelRoom)).hasRoom) return { values: {}, firmware };
    const newest = (await readNewest(bmc, 1))[0]?.bytes.toString("hex");
    if (!searched || searched.newest !== newest) {
      const records = await readNewest(bmc, depth);
      const boot = records.findLast(isBootRecord)?.bytes.toString("hex");
      searched = { newest, log: boot ?? (records.length < depth ? "none" : undefined) };
    }
    return { values: searched.log === undefined ? {} : { log: searched.log }, firmware };
  };
}
