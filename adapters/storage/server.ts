import type { Socket } from "node:net";
import type { Agent, buildConnector } from "undici";
import { z } from "zod";
import { type Clock, DeviceError, explain, humanDuration, LightsoutError, raceAbort } from "#events";
import { createAgent } from "../http-client.ts";

/** How to reach the server of a storage gate. */
export interface GateServer {
  /** Its name in messages. */
  readonly name: string;
  /** Opens a connection, and checks the certificate before anything is sent. */
  readonly connect: buildConnector.connector;
  readonly clock: Clock;
}

const timeoutMs = 10_000;
const maxBytes = 16 * 2 ** 20;

/** A text from a server, shortened and without control characters, for messages. */
export const line = z.string().transform((text) => text.replace(/\p{C}/gu, "?").slice(0, 200));

/** Why the answer of a server is of no use, and what to do about it. */
export const badAnswer = (why: string, hint: string): LightsoutError => new LightsoutError("LO_STORAGE", why, { hint });

/** Does one reading over a connection of its own, which is closed afterwards. Every failure is `LO_STORAGE`. */
export async function readFrom<Result>({ clock, connect, name }: GateServer, read: (through: Agent) => Promise<Result>): Promise<Result> {
  const over = new AbortController();
  const sockets: Socket[] = [];
  const agent = createAgent(
    {
      maxResponseSize: maxBytes,
      webSocket: { maxPayloadSize: maxBytes },
      connect: (target, done) =>
        connect(target, (error, socket) => {
          if (error) {
            // A WebSocket does not say why it could not connect.
            over.abort(error);
            return done(error, null);
          }
          sockets.push(socket);
          done(null, socket);
        }),
    },
    over.signal,
  );
  clock.sleep(timeoutMs, over.signal).then(
    () => over.abort(new Error(`no answer within ${humanDuration(timeoutMs)}`)),
    () => undefined,
  );
  try {
    return await raceAbort(read(agent), over.signal);
  } catch (error) {
    const known = error instanceof LightsoutError ? error : undefined;
    const hint =
      known?.code === "LO_BMC_CERTIFICATE"
        ? "If the server has a new certificate, set tls.pin to its fingerprint. Otherwise, someone may be intercepting the connection"
        : (known?.hint ?? "Check its address, its port and its tls under `storage`");
    const why = known?.message.replace(`${name}: connect: `, "") ?? explain(error);
    throw new DeviceError("LO_STORAGE", { target: name, operation: "list its clients", effect: "none" }, why, { hint });
  } finally {
    over.abort();
    await agent.destroy();
    // The agent no longer knows a socket that has become a WebSocket.
    for (const socket of sockets) socket.destroy();
  }
}
