import { createHash } from "node:crypto";
import { z } from "zod";
import { allBuckets, allStreams, checkFormat, isName, isObject, type Json, jsonOf, jsonText, LightsoutError } from "#events";

// A backup is JSON Lines: a header, the items, and a last line with the SHA-256 of all bytes before it.

const position = z.int().min(0);
const name = z.string().refine(isName);
const json = z.custom<Json>((value) => value !== undefined);

const header = z.object({
  is: z.literal("lightsout-backup"),
  /** The format of the store. A change of this file's layout raises it too. */
  format: z.int().min(1),
  site: z.string(),
  at: z.iso.datetime(),
  /** The store, and the host on which it was read. */
  from: z.object({ kind: z.enum(["embedded", "nats"]), where: z.string(), host: z.string() }),
  /** The workers that ran at that time. Older versions do not say where. */
  workers: z.array(z.object({ host: z.string().optional(), pid: z.int().positive().optional() })),
});

const item = z.discriminatedUnion("is", [
  header,
  z.object({ is: z.literal("cursor"), name, filter: z.string(), settled: position }),
  z.object({ is: z.literal("entry"), bucket: z.enum(allBuckets), key: name, value: json }),
  /** The records of a stream follow it, in order. */
  z.object({ is: z.literal("stream"), stream: z.enum(allStreams), position }),
  z.object({ is: z.literal("record"), seq: position, subject: name, time: z.number(), data: json }),
  /** How many records were left out because no worker of the site has written them. */
  z.object({ is: z.literal("foreign"), count: position }),
]);

export type Header = z.output<typeof header>;
export type Item = z.output<typeof item>;

const chunkLength = 64 * 1024;
/** Far more than any record, so that a file without line breaks is not read into memory. */
const longestLine = 128 * 2 ** 20;

const lastLine = (sha256: string): string => `${JSON.stringify({ is: "end", sha256 })}\n`;

/** The bytes of a backup. If the items end with an error, the last line is missing. */
export async function* encodeBackup(items: AsyncIterable<Item>): AsyncGenerator<Uint8Array> {
  const hash = createHash("sha256");
  let text = "";
  for await (const one of items) {
    text += `${jsonText(one)}\n`;
    if (text.length < chunkLength) continue;
    hash.update(text);
    yield Buffer.from(text);
    text = "";
  }
  yield Buffer.from(text + lastLine(hash.update(text).digest("hex")));
}

/**
 * The items of a backup, the header first. They can be trusted only when the last has come without an error: `LO_BACKUP_DAMAGED`, or
 * `LO_STORE_NEWER`.
 *
 * @param what names the backup in errors
 */
export async function* decodeBackup(bytes: AsyncIterable<Uint8Array>, what: string): AsyncGenerator<Item> {
  const damaged = (why: string): LightsoutError =>
    new LightsoutError("LO_BACKUP_DAMAGED", `${what} ${why}`, {
      hint: "Use another backup. If this one was compressed or encrypted, unpack it first",
    });
  const hash = createHash("sha256");
  const isInOrder = createOrderCheck();
  let number = 0;
  let ended = false;
  for await (const line of linesOf(bytes)) {
    number += 1;
    if (ended) throw damaged(`is damaged: line ${number} comes after the end of the backup`);
    const text = line.toString();
    const value = jsonOf(text);
    if (number === 1) {
      if (!isObject(value) || value.is !== "lightsout-backup") throw damaged("is not a backup of Lightsout, or its first line is damaged");
      if (typeof value.format === "number") checkFormat(what, value.format);
    }
    if (!text.endsWith("\n")) break;
    ended = isObject(value) && value.is === "end";
    if (ended && text !== lastLine(hash.digest("hex"))) throw damaged("is damaged: its content does not match its checksum");
    if (ended) continue;
    const parsed = item.safeParse(value);
    if (!parsed.success || !isInOrder(parsed.data)) throw damaged(`is damaged in line ${number}`);
    hash.update(line);
    yield parsed.data;
  }
  if (!ended) throw damaged(number === 0 ? "is empty" : `is truncated at line ${number}: its checksum is missing`);
}

/** Whether each record follows its stream or the record before it, at a position that the stream has had. */
function createOrderCheck(): (next: Item) => boolean {
  let [last, end] = [0, 0];
  return (next) => {
    if (next.is !== "record") {
      [last, end] = [0, next.is === "stream" ? next.position : 0];
      return true;
    }
    const fits = next.seq > last && next.seq <= end;
    last = next.seq;
    return fits;
  };
}

/** Each line with its line break. The last may have none; one that is too long ends the lines. */
async function* linesOf(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let parts: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of bytes) {
    let from = 0;
    for (let end = chunk.indexOf(10); end !== -1; end = chunk.indexOf(10, from)) {
      yield Buffer.concat([...parts, chunk.subarray(from, end + 1)]);
      [parts, length, from] = [[], 0, end + 1];
    }
    parts.push(chunk.subarray(from));
    length += chunk.length - from;
    if (length > longestLine) break;
  }
  if (length > 0) yield Buffer.concat(parts, Math.min(length, chunkLength));
}

/** What a backup holds. */
export interface Contents {
  readonly header: Header;
  /** The position of its last event. */
  readonly position: number;
  readonly records: number;
  readonly foreign: number;
}

/** Reads a whole backup, and throws like `decodeBackup`. */
export async function checkBackup(bytes: AsyncIterable<Uint8Array>, what: string): Promise<Contents> {
  let first: Header | undefined;
  const counts = { position: 0, records: 0, foreign: 0 };
  for await (const one of decodeBackup(bytes, what)) {
    if (one.is === "lightsout-backup") first ??= one;
    if (one.is === "stream" && one.stream === "events") counts.position = one.position;
    if (one.is === "entry" || one.is === "record") counts.records += 1;
    if (one.is === "foreign") counts.foreign += one.count;
  }
  if (!first) throw new TypeError("a backup begins with its header");
  return { header: first, ...counts };
}
