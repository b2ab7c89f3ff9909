import { type Command, nothing } from "../message.ts";

/** Payload type 1 (serial over LAN), instance 1. */
const firstSol = [0x01, 0x01];

/**
 * Starts serial over LAN in this session, encrypted and authenticated (IPMI 2.0 §24.1). Returns the largest payload that the BMC takes, and
 * the UDP port on which it serves the console.
 */
export const activateSol: Command<{ readonly inbound: number; readonly port: number }> = {
  name: "Activate Payload",
  netFn: 0x06,
  cmd: 0x48,
  data: Buffer.from([...firstSol, 0xc4, 0, 0, 0]),
  parse: (data) => (data.length >= 10 ? { inbound: data.readUInt16LE(4), port: data.readUInt16LE(8) } : undefined),
};

/** Ends serial over LAN, in whichever session it is active (IPMI 2.0 §24.2). */
export const deactivateSol: Command<true> = {
  name: "Deactivate Payload",
  netFn: 0x06,
  cmd: 0x49,
  data: Buffer.from([...firstSol, 0, 0, 0, 0]),
  parse: nothing,
};

/** One packet of serial over LAN, in either direction (IPMI 2.0 §15.9). */
export interface SolPacket {
  /** 1 to 15, and the same in a packet that is sent again. 0 if the packet only acknowledges. */
  readonly sequence: number;
  /** The sequence number that it acknowledges, or 0. */
  readonly acks: number;
  /** How many characters of that packet were taken. */
  readonly accepted: number;
  /** Bits of `solFlags`. */
  readonly flags: number;
  readonly data: Uint8Array;
}

export const solFlags = { nack: 0x40, unavailable: 0x20, deactivated: 0x10 } as const;
export const solHeaderLength = 4;

export const encodeSol = ({ sequence = 0, acks = 0, accepted = 0, flags = 0, data = new Uint8Array() }: Partial<SolPacket>): Buffer =>
  Buffer.concat([Buffer.from([sequence, acks, accepted, flags]), data]);

/** Returns `undefined` for a payload that is too short. */
export function decodeSol(payload: Buffer): SolPacket | undefined {
  if (payload.length < solHeaderLength) return undefined;
  const [sequence = 0, acks = 0, accepted = 0, flags = 0] = payload;
  return { sequence: sequence & 0x0f, acks: acks & 0x0f, accepted, flags, data: payload.subarray(solHeaderLength) };
}
