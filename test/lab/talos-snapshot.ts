import { createHash } from "node:crypto";
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";

const pageBytes = 4096;
/** Of a page's header: id, flags, count, overflow (bbolt: internal/common/page.go). */
const headerBytes = 16;
/** Of an element of a leaf page: flags, position, size of the key, size of the value. */
const elementBytes = 16;
/** The key under which etcd keeps revision 2, its first change. */
const revision = Buffer.from("00000000000000025f0000000000000000", "hex");
const flags = { leaf: 0x02, meta: 0x04, freelist: 0x10 } as const;

/**
 * A snapshot as etcd sends it: a bbolt database, and the SHA-256 of all of it behind it (etcd: server/etcdserver/api/v3rpc/maintenance.go).
 * Its pages are two meta pages, the free list, the list of buckets, the empty bucket `meta`, and the bucket `key` with the text.
 */
export function makeSnapshot(content: string): Buffer {
  // An mvccpb.KeyValue: value, key, the revisions of its creation and its change, and its version.
  const pair = new BinaryWriter().tag(5, WireType.LengthDelimited).string(content).tag(1, WireType.LengthDelimited).string("/lab");
  pair.tag(2, WireType.Varint).int64(2).tag(3, WireType.Varint).int64(2).tag(4, WireType.Varint).int64(1);
  const buckets = [bucket("key", 5n), bucket("meta", 4n)];
  const leaves = [leaf(3, buckets), leaf(4, []), leaf(5, [{ isBucket: false, key: revision, value: pair.finish() }])];
  const database = Buffer.concat([Buffer.alloc(3 * pageBytes), ...leaves]);
  for (const id of [0, 1]) writeMeta(database.subarray(id * pageBytes), id, database.length / pageBytes);
  writeHeader(database.subarray(2 * pageBytes), { id: 2, flags: flags.freelist, overflow: 0 });
  return Buffer.concat([database, createHash("sha256").update(database).digest()]);
}

/** Whether its checksum fits. */
export function isWholeSnapshot(bytes: Buffer): boolean {
  if (bytes.length % 512 !== 32) return false;
  const database = bytes.subarray(0, -32);
  return createHash("sha256").update(database).digest().equals(bytes.subarray(-32));
}

/** The text in it. */
export function readSnapshot(bytes: Buffer): string {
  const pair = new BinaryReader(bytes.subarray(5 * pageBytes + headerBytes + elementBytes + revision.length));
  pair.tag();
  return pair.string();
}

interface Element {
  readonly isBucket: boolean;
  readonly key: Buffer;
  readonly value: Uint8Array;
}

function bucket(name: string, page: bigint): Element {
  const value = Buffer.alloc(16);
  value.writeBigUInt64LE(page);
  return { isBucket: true, key: Buffer.from(name), value };
}

/** A leaf page, and the pages that it overflows into. */
function leaf(id: number, elements: readonly Element[]): Buffer {
  const head = Buffer.alloc(headerBytes + elements.length * elementBytes);
  let end = head.length;
  for (const [index, { isBucket, key, value }] of elements.entries()) {
    const at = headerBytes + index * elementBytes;
    for (const [nth, field] of [Number(isBucket), end - at, key.length, value.length].entries()) head.writeUInt32LE(field, at + 4 * nth);
    end += key.length + value.length;
  }
  const pages = Math.ceil(end / pageBytes);
  writeHeader(head, { id, flags: flags.leaf, overflow: pages - 1 });
  head.writeUInt16LE(elements.length, 10);
  return Buffer.concat([head, ...elements.flatMap(({ key, value }) => [key, value])], pages * pageBytes);
}

function writeHeader(page: Buffer, header: { id: number; flags: number; overflow: number }): void {
  page.writeBigUInt64LE(BigInt(header.id), 0);
  page.writeUInt16LE(header.flags, 8);
  page.writeUInt32LE(header.overflow, 12);
}

/** bbolt: internal/common/meta.go. */
function writeMeta(page: Buffer, id: number, pages: number): void {
  writeHeader(page, { id, flags: flags.meta, overflow: 0 });
  const meta = page.subarray(headerBytes);
  meta.writeUInt32LE(0xed0c_daed, 0);
  meta.writeUInt32LE(2, 4);
  meta.writeUInt32LE(pageBytes, 8);
  // The root bucket's page, the free list's, the first page that there is not, and the transaction.
  meta.writeBigUInt64LE(3n, 16);
  meta.writeBigUInt64LE(2n, 32);
  meta.writeBigUInt64LE(BigInt(pages), 40);
  meta.writeBigUInt64LE(BigInt(id + 1), 48);
  meta.writeBigUInt64LE(fnv1a(meta.subarray(0, 56)), 56);
}

/** FNV-1a in 64 bits, as bbolt sums a meta page. */
function fnv1a(bytes: Buffer): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}
