import { createHash } from "node:crypto";

/** An etcd snapshot ends with the SHA-256 of everything before it (etcd: server/etcdserver/api/v3rpc/maintenance.go, `Snapshot`). */
const digestBytes = 32;
/** A database consists of whole pages, and no page is smaller than this (etcd: etcdutl/snapshot/v3_snapshot.go, `hasChecksum`). */
const sector = 512;
/** bbolt's meta page has this number right after the 16-byte page header (bbolt: `magic` in internal/common/types.go). */
const boltMagic = 0xed0c_daed;
const magicAt = 16;

/** What is known about a stream after it has ended. */
export interface SnapshotVerdict {
  readonly bytes: number;
  /** Checksum of the whole stream, hexadecimal. */
  readonly sha256: string;
  /** Why the stream is not a complete snapshot; absent when it is one. */
  readonly wrong?: string;
}

/** Checks a snapshot while it is streamed, without storing it. `verdict` returns the result at the end. */
export function createVerifier(): { push(chunk: Uint8Array): void; verdict(): SnapshotVerdict } {
  const whole = createHash("sha256");
  const body = createHash("sha256");
  let head = Buffer.alloc(0);
  // The last bytes seen. They may be the digest, which does not cover itself.
  let tail = Buffer.alloc(0);
  let bytes = 0;
  return {
    push(chunk) {
      whole.update(chunk);
      bytes += chunk.length;
      if (head.length < magicAt + 4) head = Buffer.concat([head, chunk.subarray(0, magicAt + 4 - head.length)]);
      const held = Buffer.concat([tail, chunk]);
      body.update(held.subarray(0, Math.max(0, held.length - digestBytes)));
      tail = held.subarray(Math.max(0, held.length - digestBytes));
    },
    verdict() {
      const sha256 = whole.digest("hex");
      const wrong = judge(bytes, head, body.digest(), tail);
      return { bytes, sha256, ...(wrong === undefined ? {} : { wrong }) };
    },
  };
}

function judge(bytes: number, head: Buffer, digest: Buffer, tail: Buffer): string | undefined {
  if (bytes === 0) return "it is empty";
  if (bytes % sector !== digestBytes)
    return `${bytes} bytes are not a complete database with its checksum: it was cut off, or etcd wrote no checksum`;
  if (head.length < magicAt + 4 || head.readUInt32LE(magicAt) !== boltMagic) return "it does not start like an etcd database";
  return digest.equals(tail) ? undefined : "its checksum is wrong: it is damaged";
}
