import { randomInt } from "node:crypto";
import { getAuthCapabilities, getCipherSuites, parseCipherSuites } from "./commands/app.ts";
import { type Command, decodeResponse, encodeRequest } from "./message.ts";
import { encodeSessionless, type Packet } from "./packet.ts";
import { defaultTimeouts, waits } from "./timing.ts";
import type { IpmiTransport, Line } from "./transport.ts";

/** What a BMC reports before any login. */
export interface IpmiOffer {
  /** Whether the BMC supports IPMI 2.0 over LAN. If not, it has only IPMI 1.5, which does not send passwords safely. */
  readonly rmcpPlus: boolean;
  /** Whether a second, BMC-wide key is set. */
  readonly hasKg: boolean;
  /** The ids of the cipher suites; `undefined` if the BMC does not list them. */
  readonly suites: readonly number[] | undefined;
}

/**
 * Checks whether IPMI over LAN responds, without logging in. Returns `undefined` if it does not. Rejects if the host name does not resolve.
 */
export async function probeIpmi(options: {
  host: string;
  port: number;
  transport: IpmiTransport;
  signal: AbortSignal;
}): Promise<IpmiOffer | undefined> {
  const { host, port, signal, transport } = options;
  const line = await transport.open(await transport.resolve(host, port));
  try {
    for (const waitMs of waits(defaultTimeouts.packetMs, 2)) {
      const offer = await askWithoutSession(line, getAuthCapabilities, waitMs, signal);
      if (offer) return { ...offer, suites: await listSuites(line, waitMs, signal) };
    }
    return undefined;
  } finally {
    line.close();
  }
}

const lastIndex = 0x3f;

/**
 * Reads the ids of the cipher suites that a BMC lists. Returns `undefined` if the BMC does not return a list.
 */
export async function listSuites(line: Line, waitMs: number, signal: AbortSignal): Promise<number[] | undefined> {
  const chunks: Buffer[] = [];
  for (let index = 0; index <= lastIndex; index += 1) {
    const chunk = await askWithoutSession(line, getCipherSuites(index), waitMs, signal);
    if (!chunk) return undefined;
    chunks.push(chunk);
    if (chunk.length < 16) break;
  }
  return parseCipherSuites(Buffer.concat(chunks));
}

/** Sends a request once, in IPMI 1.5 framing, and accepts a response in either framing. `undefined` if the BMC refuses or is silent. */
async function askWithoutSession<T>(line: Line, command: Command<T>, waitMs: number, signal: AbortSignal): Promise<T | undefined> {
  const sequence = randomInt(0, 64);
  const read = (packet: Packet) => {
    const answer = packet.authenticated || packet.sessionId !== 0 ? undefined : decodeResponse(packet.payload);
    return answer?.netFn === command.netFn + 1 && answer.cmd === command.cmd && answer.sequence === sequence ? answer : undefined;
  };
  const answer = await line.exchange(() => line.send(encodeSessionless(encodeRequest({ ...command, sequence }))), read, waitMs, signal);
  return answer?.completion === 0 ? command.parse(answer.data) : undefined;
}
