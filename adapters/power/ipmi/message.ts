/** The IPMI message inside every packet (IPMI 2.0 §13.8): addresses, function, sequence, command, data and two checksums. */

/** The fields of a request, without addresses and checksums. */
export interface Request {
  readonly netFn: number;
  readonly cmd: number;
  readonly data: Uint8Array;
  /** Six bits. */
  readonly sequence: number;
}

/** The fields of a response, without addresses and checksums. */
export interface Response {
  /** The network function of the request plus one. */
  readonly netFn: number;
  readonly cmd: number;
  readonly sequence: number;
  readonly completion: number;
  readonly data: Buffer;
}

const bmcAddress = 0x20;
const consoleAddress = 0x81;

/** The two's complement checksum: `bytes` and the checksum sum to zero. */
export function checksum(bytes: Uint8Array): number {
  return -bytes.reduce((sum, byte) => sum + byte, 0) & 0xff;
}

const frame = (first: number, netFn: number, rest: number[], data: Uint8Array): Buffer => {
  const head = Buffer.from([first, netFn << 2]);
  const tail = Buffer.concat([Buffer.from(rest), data]);
  return Buffer.concat([head, Buffer.from([checksum(head)]), tail, Buffer.from([checksum(tail)])]);
};

/** Encodes a request from this console to the BMC. */
export function encodeRequest({ netFn, cmd, data, sequence }: Request): Buffer {
  return frame(bmcAddress, netFn, [consoleAddress, sequence << 2, cmd], data);
}

/** Encodes a response from a BMC, by default to this console. */
export function encodeResponse({ netFn, cmd, sequence, completion, data }: Response, to = consoleAddress): Buffer {
  return frame(to, netFn, [bmcAddress, sequence << 2, cmd, completion], data);
}

/** Decodes a request, as a BMC does. */
export function decodeRequest(bytes: Buffer): Request | undefined {
  if (bytes.length < 7 || bytes[0] !== bmcAddress || !checksumsMatch(bytes)) return undefined;
  return { netFn: bytes.readUInt8(1) >> 2, sequence: bytes.readUInt8(4) >> 2, cmd: bytes.readUInt8(5), data: bytes.subarray(6, -1) };
}

/**
 * Decodes a response. Ignores the address that the response is sent to, because go-ipmi's BMC puts its own address there. The session,
 * function, command and sequence already identify the request.
 *
 * @param verified the integrity code of the message is correct. The checksums are then ignored, because some boards (Supermicro X9,
 * FreeIPMI's list) get them wrong
 */
export function decodeResponse(bytes: Buffer, verified = false): Response | undefined {
  if (bytes.length < 8 || !(verified || checksumsMatch(bytes))) return undefined;
  return {
    netFn: bytes.readUInt8(1) >> 2,
    sequence: bytes.readUInt8(4) >> 2,
    cmd: bytes.readUInt8(5),
    completion: bytes.readUInt8(6),
    data: bytes.subarray(7, -1),
  };
}

const checksumsMatch = (bytes: Buffer): boolean => checksum(bytes.subarray(0, 3)) === 0 && checksum(bytes.subarray(3)) === 0;

/** One IPMI command: the request, and how to parse its response. `parse` returns `undefined` for data that it cannot read. */
export interface Command<T> {
  /** The name in error messages. */
  readonly name: string;
  readonly netFn: number;
  readonly cmd: number;
  readonly data: Uint8Array;
  parse(data: Buffer): T | undefined;
}

/** `parse` for commands whose response has no data. */
export const nothing = (): true => true;
