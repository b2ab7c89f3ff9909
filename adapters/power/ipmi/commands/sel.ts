import type { LogEntry } from "../../port.ts";
import type { Command } from "../message.ts";
import { readEvent } from "./sel-events.ts";

/** The system event log (IPMI 2.0 §31, §32). */

/** Reads how many records the log holds, and whether it overflowed. */
export const getSelInfo: Command<{ entries: number; overflow: boolean }> = {
  name: "Get SEL Info",
  netFn: 0x0a,
  cmd: 0x40,
  data: Buffer.alloc(0),
  parse: (data) => (data.length < 14 ? undefined : { entries: data.readUInt16LE(1), overflow: (data.readUInt8(13) & 0x80) !== 0 }),
};

/** Reads whether the log can take the 16 records of a restart. A full log drops new records. */
export const getSelRoom: Command<{ hasRoom: boolean }> = {
  ...getSelInfo,
  parse: (data) => (data.length < 14 ? undefined : { hasRoom: data.readUInt16LE(3) >= 16 * 16 }),
};

/** As the id in a request: the oldest record. */
export const firstRecord = 0x0000;
/** As the id in a request: the newest record. As the next id in a response: no more records. */
export const lastRecord = 0xffff;

/** One raw record, and the id of the next one (`lastRecord` = none). */
export interface SelRecord {
  readonly next: number;
  readonly id: number;
  readonly bytes: Buffer;
}

/**
 * Reads one whole record.
 *
 * @param id `firstRecord`, `lastRecord` or the id of a record
 */
export const getSelEntry = (id: number): Command<SelRecord> => ({
  name: "Get SEL Entry",
  netFn: 0x0a,
  cmd: 0x43,
  data: Buffer.from([0, 0, id & 0xff, id >> 8, 0, 0xff]),
  parse(data) {
    if (data.length < 18) return undefined;
    const bytes = data.subarray(2, 18);
    return { next: data.readUInt16LE(0), id: bytes.readUInt16LE(0), bytes };
  },
});

/** Converts a record to a log entry. Vendor-specific records are shown as hex. */
export function readSelRecord({ bytes }: SelRecord): LogEntry {
  const type = bytes.readUInt8(2);
  const at = type < 0xe0 ? selTime(bytes.readUInt32LE(3)) : undefined;
  const dated = at === undefined ? {} : { at };
  if (type !== 0x02) return { ...dated, severity: "unknown", message: `record type ${hex(type)}: ${bytes.subarray(3).toString("hex")}` };
  const event = {
    sensorType: bytes.readUInt8(10),
    sensor: bytes.readUInt8(11),
    deasserted: (bytes.readUInt8(12) & 0x80) !== 0,
    eventType: bytes.readUInt8(12) & 0x7f,
    offset: bytes.readUInt8(13) & 0x0f,
  };
  return { ...dated, ...readEvent(event, bytes.subarray(13, 16)) };
}

/**
 * Describes the newest record of a power-on, power-off, power cycle or reset, in a text that differs from that of every earlier record.
 * Returns `undefined` if there is none.
 */
export function lastPowerEvent(records: readonly SelRecord[]): string | undefined {
  const newest = records.findLast(({ bytes }) => {
    if (bytes.readUInt8(2) !== 0x02) return false;
    const type = bytes.readUInt8(10);
    const discrete = (bytes.readUInt8(12) & 0x7f) === 0x6f;
    const offset = bytes.readUInt8(13) & 0x0f;
    return discrete && (type === 0x1d || type === 0x22 || (type === 0x09 && offset <= 1));
  });
  return newest && `sel ${newest.id} ${newest.bytes.subarray(3, 16).toString("hex")}`;
}

/** Whether a record is "System Boot Initiated", or a system event that firmware writes in every POST: its boot event or clock sync. */
export function isBootRecord({ bytes }: SelRecord): boolean {
  if (bytes.readUInt8(2) !== 0x02 || bytes.readUInt8(12) !== 0x6f) return false;
  const type = bytes.readUInt8(10);
  const offset = bytes.readUInt8(13) & 0x0f;
  // Offsets 5 and 6 of 1D are written by an operating system that reboots in order, so a crash would lack them.
  return type === 0x1d ? offset !== 5 && offset !== 6 : type === 0x12 && (offset === 1 || offset === 5);
}

/** The date of a record. Values below 0x20000000 are seconds since the BMC started, because its clock was not set. */
export function selTime(seconds: number): string | undefined {
  return seconds < 0x2000_0000 || seconds === 0xffff_ffff ? undefined : new Date(seconds * 1000).toISOString();
}

const hex = (byte: number) => byte.toString(16).padStart(2, "0");
