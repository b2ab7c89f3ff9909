import { selTime } from "../ipmi/commands/sel.ts";
import { readEvent } from "../ipmi/commands/sel-events.ts";
import type { LogEntry } from "../port.ts";
import { unexpected } from "./classes.ts";
import type { Reader } from "./link.ts";
import { text, texts } from "./xml.ts";

// A record is a Platform Event Trap (PET 1.0) of 21 bytes. The meanings are those of Intel's go-wsman-messages, amt/messagelog.

const recordBytes = 21;
const maxPages = 12;
/** ReturnValue of GetRecords. */
const noRecords = "3";

/** Reads the newest entries, newest last. AMT lists the newest first. */
export async function readLog(reader: Reader, limit: number): Promise<LogEntry[]> {
  const operation = "read the event log";
  const { MessageLog } = reader.messages.amt;
  let position = Number(text(await reader.read(operation, MessageLog.PositionToFirstRecord()), "IterationIdentifier") ?? 1);
  let records: string[] = [];
  for (let pages = 0; pages < maxPages && records.length < limit && Number.isSafeInteger(position); pages += 1) {
    const page = await reader.read(operation, MessageLog.GetRecords(position));
    const returned = text(page, "ReturnValue");
    if (returned !== "0" && returned !== noRecords) throw unexpected(reader, operation, `AMT returned ${returned ?? "no value"}`);
    records = records.concat(texts(page, "RecordArray"));
    if (text(page, "NoMoreRecords") !== "false") break;
    position = Number(text(page, "IterationIdentifier"));
  }
  return records.slice(0, limit).map(readRecord).reverse();
}

function readRecord(base64: string): LogEntry {
  const record = Buffer.from(base64, "base64");
  if (record.length < recordBytes) return { severity: "unknown", message: `a record of ${record.length} bytes: ${record.toString("hex")}` };
  const at = selTime(record.readUInt32LE(0));
  const [sensorType = 0, eventType = 0, offset = 0, , severity = 0, sensor = 0] = record.subarray(5);
  const data = record.subarray(13, recordBytes);
  const message = ownMeaning(sensorType, offset, data);
  const event = { sensorType, sensor, eventType, offset: offset & 0x0f, deasserted: (offset & 0x80) !== 0 };
  return { ...(at && { at }), ...(message === undefined ? readEvent(event, data) : { severity: severityOf(severity), message }) };
}

const severityOf = (pet: number): LogEntry["severity"] =>
  pet >= 0x10 ? "critical" : pet === 0x08 ? "warning" : pet === 0 ? "unknown" : "ok";

const events: Readonly<Record<number, string>> = {
  30: "no bootable media",
  32: "the operating system locked up, or power was interrupted",
  35: "the system failed to boot",
  37: "the firmware started",
};
const firmwareErrors: Readonly<Record<number, string>> = {
  1: "no memory is installed",
  2: "no memory is usable",
  3: "a disk has failed",
  4: "the system board has failed",
  6: "a disk controller has failed",
  8: "no removable boot media was found",
  10: "no video device was found",
  11: "the firmware is corrupt",
};
const firmwareProgress: Readonly<Record<number, string>> = {
  1: "initialising memory",
  2: "initialising disks",
  5: "in its setup",
  7: "configuring PCI",
  8: "initialising option ROMs",
  18: "waking the operating system",
  19: "starting the operating system",
};

/** Describes the events that are specific to AMT. All others have the same meaning as in IPMI. */
function ownMeaning(sensorType: number, offset: number, data: Buffer): string | undefined {
  const code = data.readUInt8(1);
  if (sensorType === 6) return `${data.readUInt16LE(1)} logins to AMT have failed`;
  if (sensorType !== 15) return events[sensorType];
  return offset === 0
    ? `firmware error: ${firmwareErrors[code] ?? `code ${code}`}`
    : `firmware: ${firmwareProgress[code] ?? `step ${code}`}`;
}
