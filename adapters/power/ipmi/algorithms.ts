import { createCipheriv, createDecipheriv, createHmac, createSecretKey, type KeyObject, randomBytes, timingSafeEqual } from "node:crypto";
import { encodeAuthenticated, encodeBody, type Packet, payloadTypes } from "./packet.ts";

/** One cipher suite: authentication, integrity and confidentiality (IPMI 2.0 table 22-20). */
export interface Suite {
  readonly id: CipherSuite;
  readonly hash: "sha1" | "sha256";
  readonly authentication: number;
  readonly integrity: number;
  readonly confidentiality: number;
  /** Length of a RAKP key exchange code, in bytes. */
  readonly digestLength: number;
  /** Length of an integrity code, on packets and in RAKP 4, in bytes. */
  readonly codeLength: number;
}

/** 17: SHA-256, 3: SHA-1; both with AES-128. */
export type CipherSuite = 17 | 3;

/** The only two suites with real authentication, integrity and encryption. Suite 0 accepts any password and is not implemented. */
export const suites: Readonly<Record<CipherSuite, Suite>> = {
  17: { id: 17, hash: "sha256", authentication: 3, integrity: 4, confidentiality: 1, digestLength: 32, codeLength: 16 },
  3: { id: 3, hash: "sha1", authentication: 1, integrity: 1, confidentiality: 1, digestLength: 20, codeLength: 12 },
};

/**
 * The keys of one session (IPMI 2.0 §13.31, §13.32). They are no key objects, because the garbage collector frees those while the event
 * loop stands still, and a large fleet opens hundreds of sessions in a second. A session does not expose them.
 */
export interface SessionKeys {
  readonly suite: Suite;
  readonly sik: Buffer;
  readonly integrity: Buffer;
  readonly confidentiality: Buffer;
}

/** Wraps a password or K_g in a key object, so that neither a log line nor an inspector shows it. */
export const secretKey = (secret: string | Uint8Array): KeyObject =>
  createSecretKey(typeof secret === "string" ? Buffer.from(secret, "utf8") : secret);

/** HMAC with the suite's hash. */
export function mac(suite: Suite, key: KeyObject | Buffer, ...parts: Uint8Array[]): Buffer {
  const hmac = createHmac(suite.hash, key);
  for (const part of parts) hmac.update(part);
  return hmac.digest();
}

let unused = Buffer.alloc(0);

/**
 * Returns random bytes that are used only once. Generates 4096 bytes at a time, because one call to `randomBytes` costs more than the
 * encryption that needs them.
 */
export function freshBytes(length: number): Buffer {
  if (unused.length < length) unused = randomBytes(4096);
  const bytes = unused.subarray(0, length);
  unused = unused.subarray(length);
  return bytes;
}

/** Whether two codes are equal, compared in constant time. */
export const agree = (a: Uint8Array, b: Uint8Array): boolean => a.length === b.length && timingSafeEqual(a, b);

/** Derives K1 and K2 from the session integrity key. The constants are 20 bytes long for SHA-256 too. */
export function deriveKeys(suite: Suite, sik: Buffer): SessionKeys {
  return {
    suite,
    sik,
    integrity: mac(suite, sik, Buffer.alloc(20, 0x01)),
    confidentiality: mac(suite, sik, Buffer.alloc(20, 0x02)).subarray(0, 16),
  };
}

const padding = Uint8Array.from({ length: 15 }, (_, index) => index + 1);

/** Encodes a message as an encrypted, authenticated packet. `iv` is random; only tests pass one. */
export function seal(
  keys: SessionKeys,
  { type = payloadTypes.ipmi, ...header }: { sessionId: number; sequence: number; type?: number },
  message: Uint8Array,
  iv: Buffer = freshBytes(16),
): Buffer {
  const pad = (16 - ((message.length + 1) % 16)) % 16;
  const cipher = createCipheriv("aes-128-cbc", keys.confidentiality, iv).setAutoPadding(false);
  const plain = Buffer.concat([message, padding], message.length + pad + 1);
  plain[plain.length - 1] = pad;
  // Without automatic padding, `update` returns every block.
  const payload = Buffer.concat([iv, cipher.update(plain)]);
  const body = encodeBody({ type: 0xc0 | type, ...header }, payload);
  return encodeAuthenticated(body, (signed) => mac(keys.suite, keys.integrity, signed).subarray(0, keys.suite.codeLength));
}

/** Returns the message in a packet of this type with a correct integrity code and correct padding, or `undefined` for any other packet. */
export function unseal(keys: SessionKeys, packet: Packet, type: number = payloadTypes.ipmi): Buffer | undefined {
  const { suite } = keys;
  if (packet.format !== "2.0" || !packet.authenticated || !packet.encrypted || packet.payloadType !== type) return undefined;
  const end = packet.body.length - suite.codeLength;
  if (end < 12 + packet.payload.length + 2) return undefined;
  const signed = packet.body.subarray(0, end);
  if (!agree(mac(suite, keys.integrity, signed).subarray(0, suite.codeLength), packet.body.subarray(end))) return undefined;
  return decrypt(keys.confidentiality, packet.payload);
}

function decrypt(key: Buffer, payload: Buffer): Buffer | undefined {
  if (payload.length < 32 || payload.length % 16 !== 0) return undefined;
  const decipher = createDecipheriv("aes-128-cbc", key, payload.subarray(0, 16)).setAutoPadding(false);
  const plain = decipher.update(payload.subarray(16));
  const pad = plain.readUInt8(plain.length - 1);
  const length = plain.length - 1 - pad;
  if (length < 0) return undefined;
  for (let index = 0; index < pad; index += 1) if (plain[length + index] !== index + 1) return undefined;
  return plain.subarray(0, length);
}
