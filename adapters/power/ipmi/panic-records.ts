import type { LogEntry } from "../port.ts";
import { readSelRecord, type SelRecord } from "./commands/sel.ts";

// With `ipmi_msghandler.panic_op=string`, Linux logs an "OS critical stop" event and then the panic's text, in undated records of type
// 0xF0. Byte 4 counts them from 0, and bytes 5 to 15 hold the text (`send_panic_events` in drivers/char/ipmi/ipmi_msghandler.c).

/** Linux's panic message has at most 1,024 characters. */
export const maxPanicRecords = 94;

/** The text of a record that can be part of a panic. Vendors use the same type for binary data. */
export function panicPart({ bytes }: SelRecord): string | undefined {
  const text = bytes.toString("latin1", 5, 16).replace(/\0+$/, "");
  return bytes[2] === 0xf0 && /^[ -~\t\n]+$/.test(text) ? text : undefined;
}

/** Converts records to log entries. The records of one panic become one entry, with the date of its event. */
export function entriesOf(records: readonly SelRecord[]): LogEntry[] {
  const entries: LogEntry[] = [];
  let stoppedAt: string | undefined;
  let panic: { readonly entry: { message: string }; text: string; parts: number } | undefined;
  for (const record of records) {
    const part = panicPart(record);
    const sequence = record.bytes[4];
    // A vendor's data can begin with a printable byte or two.
    if (part !== undefined && sequence === 0 && part.length >= 3) {
      const panicId = `${record.id} ${stoppedAt ?? part}`;
      const entry = { ...(stoppedAt && { at: stoppedAt }), severity: "critical" as const, message: "", panicId };
      entries.push(entry);
      panic = { entry, text: "", parts: 0 };
      stoppedAt = undefined;
    }
    if (panic && part !== undefined && sequence === panic.parts) {
      panic.text += part;
      panic.parts += 1;
      panic.entry.message = `Kernel panic - not syncing: ${panic.text.replace(/\s+/g, " ").trim()}`;
    } else {
      const entry = readSelRecord(record);
      entries.push(entry);
      if (record.bytes[2] === 0x02 && record.bytes[10] === 0x20) stoppedAt = entry.at;
    }
  }
  return entries;
}
