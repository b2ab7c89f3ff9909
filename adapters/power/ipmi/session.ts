import { type SessionKeys, type Suite, seal, unseal } from "./algorithms.ts";
import { decodeResponse, encodeRequest, type Response } from "./message.ts";
import { type Packet, payloadTypes } from "./packet.ts";
import type { Line } from "./transport.ts";

/** Result of one request: the response, if any, and how often the request was sent. */
interface Answer {
  readonly response: Response | undefined;
  /** 0 = nothing was sent. */
  readonly sent: number;
}

/** An authenticated, encrypted session with one BMC. One request at a time. */
export interface Session {
  readonly suite: Suite;
  /** The BMC's GUID, verified by RAKP 2 and 4. */
  readonly guid: Buffer;
  /** The highest privilege that the session can be raised to: 2 user, 3 operator, 4 administrator. */
  readonly privilege: number;
  /**
   * The current privilege. A session starts at user (IPMI 2.0 §22.18). Call `raised` after the BMC accepted Set Session Privilege Level.
   */
  readonly level: number;
  raised(level: number): void;
  /**
   * Sends a request once for each entry in `waits`, until the BMC responds. Retries keep the message sequence and use a new session
   * sequence.
   *
   * Awaits `gate` immediately before the first packet, and rejects if `gate` does. With a `gate`, pass a single wait, so that the request
   * is sent only once.
   */
  request(
    command: { netFn: number; cmd: number; data: Uint8Array },
    options: { waits: readonly number[]; signal: AbortSignal; gate?: () => Promise<void> },
  ): Promise<Answer>;
  /** Sends a payload that is not a request, once. */
  send(type: number, payload: Uint8Array): void;
  /** Passes every payload of this type to `listener`, until the session is closed. */
  listen(type: number, listener: (payload: Buffer) => void): void;
  /** Closes the session to free its slot on the BMC. Sends one packet for each wait, until the BMC confirms. Never throws. */
  close(waits: readonly number[]): Promise<void>;
}

/**
 * Creates the session over `line` after the handshake. Both sequence numbers start at 1.
 *
 * @param bmcId the BMC's session id; `line` has the console's
 */
export function createSession(options: { line: Line; bmcId: number; keys: SessionKeys; guid: Buffer; privilege: number }): Session {
  const { line, bmcId, keys, guid, privilege } = options;
  const accept = createWindow();
  let outbound = 0;
  let level = 2;
  let messages = 0;
  let closed = false;

  const transmit = (type: number, payload: Uint8Array) => {
    outbound += 1;
    line.send(seal(keys, { type, sessionId: bmcId, sequence: outbound }, payload));
  };
  const received = (type: number, packet: Packet): Buffer | undefined => {
    const plain = packet.sessionId === line.consoleId ? unseal(keys, packet, type) : undefined;
    return plain && accept(packet.sequence) ? plain : undefined;
  };

  const session: Session = {
    suite: keys.suite,
    guid,
    privilege,
    get level() {
      return level;
    },
    raised(to) {
      level = to;
    },
    async request({ netFn, cmd, data }, { waits, signal, gate }) {
      messages = (messages + 1) % 64;
      const sequence = messages;
      const message = encodeRequest({ netFn, cmd, data, sequence });
      let sent = 0;
      await gate?.();
      for (const wait of waits) {
        const send = () => {
          transmit(payloadTypes.ipmi, message);
          sent += 1;
        };
        try {
          const response = await line.exchange(
            send,
            (packet) => {
              const plain = received(payloadTypes.ipmi, packet);
              const found = plain && decodeResponse(plain, true);
              return found?.netFn === netFn + 1 && found.cmd === cmd && found.sequence === sequence ? found : undefined;
            },
            wait,
            signal,
          );
          if (response) return { response, sent };
        } catch (error) {
          if (sent === 0) throw error;
          break;
        }
      }
      return { response: undefined, sent };
    },
    send: transmit,
    listen: (type, listener) =>
      line.listen((packet) => {
        const payload = received(type, packet);
        if (payload) listener(payload);
      }),
    async close(waits) {
      if (closed) return;
      closed = true;
      const data = Buffer.alloc(4);
      data.writeUInt32LE(bmcId);
      const closeSession = { netFn: 0x06, cmd: 0x3c, data };
      await session.request(closeSession, { waits, signal: new AbortController().signal }).catch(() => undefined);
      line.close();
    },
  };
  return session;
}

/**
 * Rejects duplicate inbound session sequence numbers. The first number can be anything but 0. After that, each number is accepted once,
 * from 15 behind the newest to 16 ahead of it (IPMI 2.0 §6.12.14). After 2^32-1, numbers continue with 1.
 */
export function createWindow(): (sequence: number) => boolean {
  let newest = 0;
  let seen = 0;
  return (sequence) => {
    if (sequence === 0) return false;
    if (newest === 0) newest = sequence - 1;
    const ahead = (sequence - newest) | 0;
    if (ahead > 16 || ahead <= -16) return false;
    if (ahead > 0) {
      newest = sequence;
      seen = ((seen << ahead) | 1) & 0xffff;
      return true;
    }
    const bit = 1 << -ahead;
    if (seen & bit) return false;
    seen |= bit;
    return true;
  };
}
