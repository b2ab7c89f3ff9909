import type { LogEntry } from "../port.ts";
import { firstRecord, getSelEntry, getSelInfo, lastRecord, type SelRecord } from "./commands/sel.ts";
import { completionText, noSuchRecord } from "./completion.ts";
import type { Conversation } from "./conversation.ts";
import { entriesOf, maxPanicRecords, panicPart } from "./panic-records.ts";

/** Most records to read from one log: BMCs keep some thousands, and each record takes a request. */
const maxRecords = 4096;

/** Reads the newest `limit` entries. A kernel panic is one entry of many records. */
export async function readEntries(bmc: Conversation, limit: number): Promise<LogEntry[]> {
  const newest = await readNewest(bmc, limit);
  const parts = newest.filter(panicPart);
  // The counter of the oldest part says how many come before it. One more record has the date.
  const missing = parts.length + Math.min(parts[0]?.bytes[4] ?? 0, maxPanicRecords);
  return entriesOf(missing > 0 && newest.length === limit ? await readNewest(bmc, limit + missing) : newest).slice(-limit);
}

/**
 * Reads the newest `limit` records and returns them oldest first. Reads backwards from the last record by record id. If the ids have gaps,
 * reads the whole log instead.
 */
export async function readNewest(bmc: Conversation, limit: number): Promise<SelRecord[]> {
  const { entries } = await bmc.need(getSelInfo);
  if (entries === 0 || limit <= 0) return [];
  const newest = await get(bmc, lastRecord);
  if (!newest) return [];
  const wanted = Math.min(limit, entries);
  const newestFirst = [newest];
  for (let id = newest.id - 1; newestFirst.length < wanted; id -= 1) {
    const record = id > 0 ? await get(bmc, id) : undefined;
    if (record?.id !== id) return walk(bmc, limit);
    newestFirst.push(record);
  }
  return newestFirst.reverse();
}

/**
 * Reads the log from the first record to the last. After the last record, some BMCs return 0 as the next id instead of FFFF (ipmitool,
 * `ipmi_sel.c`).
 */
async function walk(bmc: Conversation, limit: number): Promise<SelRecord[]> {
  const found: SelRecord[] = [];
  const seen = new Set<number>();
  for (let id = firstRecord; ; ) {
    seen.add(id);
    const record = await get(bmc, id);
    if (!record) break;
    found.push(record);
    if (record.next === lastRecord || record.next === firstRecord) break;
    id = record.next;
    if (seen.has(id)) throw endless(bmc, `record ${id} appears again after ${found.length} records`);
    if (found.length === maxRecords) throw endless(bmc, `it exceeds the limit of ${maxRecords} records`);
  }
  return found.slice(-limit);
}

const endless = (bmc: Conversation, why: string) =>
  bmc.fail(
    "LO_BMC_PROTOCOL",
    "none",
    `its event log cannot be read to the end: ${why}`,
    "Clear the log (ipmitool sel clear), or update the BMC's firmware",
  );

async function get(bmc: Conversation, id: number): Promise<SelRecord | undefined> {
  const reply = await bmc.ask(getSelEntry(id));
  if (reply.ok) return reply.value;
  if (reply.completion === noSuchRecord) return undefined;
  throw bmc.fail("LO_BMC_REFUSED", "none", `Get SEL Entry: ${completionText(reply.completion)}`);
}
