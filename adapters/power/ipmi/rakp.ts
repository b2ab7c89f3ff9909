import type { KeyObject } from "node:crypto";
import { mac, type Suite } from "./algorithms.ts";

/** Session set-up payloads and their codes (IPMI 2.0 §13.17 to §13.24, §13.28 to §13.32). */

/** What both sides know once RAKP 2 has arrived: the input for every code. */
export interface Exchange {
  readonly suite: Suite;
  readonly consoleId: number;
  readonly bmcId: number;
  readonly consoleRandom: Buffer;
  readonly bmcRandom: Buffer;
  /** The BMC's 16 raw bytes. Their byte order does not matter here. */
  readonly guid: Buffer;
  /** The whole role byte of RAKP 1. */
  readonly role: number;
  readonly user: Buffer;
}

/** Makes the BMC look up the user by name alone. The user must have at least the requested privilege, but the lookup ignores it. */
export const nameOnly = 0x10;

const id = (value: number): Buffer => {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
};
const login = ({ role, user }: Exchange): Buffer => Buffer.concat([Buffer.from([role, user.length]), user]);

/** The code in RAKP 2, which proves that the BMC knows the password. */
export const rakp2Code = (x: Exchange, password: KeyObject): Buffer =>
  mac(x.suite, password, id(x.consoleId), id(x.bmcId), x.consoleRandom, x.bmcRandom, x.guid, login(x));

/** The code in RAKP 3, which proves that the console knows the password. */
export const rakp3Code = (x: Exchange, password: KeyObject): Buffer => mac(x.suite, password, x.bmcRandom, id(x.consoleId), login(x));

/** Derives the session integrity key from K_g if the BMC has one, otherwise from the password. */
export const sessionIntegrityKey = (x: Exchange, key: KeyObject): Buffer => mac(x.suite, key, x.consoleRandom, x.bmcRandom, login(x));

/** The code in RAKP 4, which proves that both sides derived the same session integrity key. */
export const rakp4Code = (x: Exchange, sik: Buffer): Buffer =>
  mac(x.suite, sik, x.consoleRandom, id(x.bmcId), x.guid).subarray(0, x.suite.codeLength);

const algorithms = (suite: Suite): Buffer =>
  Buffer.from([suite.authentication, suite.integrity, suite.confidentiality].flatMap((number, type) => [type, 0, 0, 8, number, 0, 0, 0]));

/** Encodes an Open Session Request for one suite and one privilege. */
export function encodeOpenRequest(open: { tag: number; privilege: number; consoleId: number; suite: Suite }): Buffer {
  return Buffer.concat([Buffer.from([open.tag, open.privilege, 0, 0]), id(open.consoleId), algorithms(open.suite)]);
}

/** Encodes the Open Session Response of a BMC that accepts the request. */
export function encodeOpenResponse(open: { tag: number; privilege: number; consoleId: number; bmcId: number; suite: Suite }): Buffer {
  return Buffer.concat([Buffer.from([open.tag, 0, open.privilege, 0]), id(open.consoleId), id(open.bmcId), algorithms(open.suite)]);
}

/** Encodes RAKP 1, which names the user and the requested role. */
export function encodeRakp1(one: { tag: number; bmcId: number; consoleRandom: Buffer; role: number; user: Buffer }): Buffer {
  return Buffer.concat([
    Buffer.from([one.tag, 0, 0, 0]),
    id(one.bmcId),
    one.consoleRandom,
    Buffer.from([one.role, 0, 0, one.user.length]),
    one.user,
  ]);
}

/** Encodes RAKP 2, 3 or 4, or an error in place of one: tag, status, the receiver's session id, then the remaining fields. */
export function encodeRakp(tag: number, status: number, receiver: number, ...rest: Uint8Array[]): Buffer {
  return Buffer.concat([Buffer.from([tag, status, 0, 0]), id(receiver), ...rest]);
}

/** A refusal during session set-up. See `readStatus` for the status codes. */
export type Refusal = { readonly status: number };

/** The BMC's session id and the three algorithms it chose, or its refusal. Refusals are as short as two bytes. */
export function decodeOpenResponse(
  payload: Buffer,
  expect: { tag: number; consoleId: number },
): Refusal | { bmcId: number; privilege: number; algorithms: readonly number[] } | undefined {
  if (payload.length < 2 || payload[0] !== expect.tag) return undefined;
  if (payload[1] !== 0) return { status: payload.readUInt8(1) };
  if (payload.length < 36 || payload.readUInt32LE(4) !== expect.consoleId) return undefined;
  return {
    privilege: payload.readUInt8(2),
    bmcId: payload.readUInt32LE(8),
    algorithms: [16, 24, 32].map((offset) => payload.readUInt8(offset)),
  };
}

/** The BMC's random number, GUID and code, or its refusal. */
export function decodeRakp2(
  payload: Buffer,
  expect: { tag: number; consoleId: number },
): Refusal | { bmcRandom: Buffer; guid: Buffer; code: Buffer } | undefined {
  const refused = refusal(payload, expect);
  if (refused !== undefined) return refused;
  if (payload.length < 40 || payload[0] !== expect.tag || payload.readUInt32LE(4) !== expect.consoleId) return undefined;
  return { bmcRandom: payload.subarray(8, 24), guid: payload.subarray(24, 40), code: payload.subarray(40) };
}

/** The BMC's integrity check value, or its refusal. */
export function decodeRakp4(payload: Buffer, expect: { tag: number; consoleId: number }): Refusal | { code: Buffer } | undefined {
  const refused = refusal(payload, expect);
  if (refused !== undefined) return refused;
  if (payload.length < 8 || payload[0] !== expect.tag || payload.readUInt32LE(4) !== expect.consoleId) return undefined;
  return { code: payload.subarray(8) };
}

function refusal(payload: Buffer, expect: { tag: number; consoleId: number }): Refusal | undefined {
  if (payload.length < 2 || payload[0] !== expect.tag || payload[1] === 0) return undefined;
  // If a refusal contains a session id, the id must be ours. A short refusal, or one with id zero, contains none.
  if (payload.length >= 8 && payload.readUInt32LE(4) !== 0 && payload.readUInt32LE(4) !== expect.consoleId) return undefined;
  return { status: payload.readUInt8(1) };
}
