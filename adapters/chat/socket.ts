import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { on } from "node:events";
import { ping, WebSocket } from "undici";
import { z } from "zod";
import { type Clock, jsonOf } from "#events";
import { createAgent } from "../http-client.ts";
import { isConfidential } from "./keys.ts";

/** Reads the URL of a WebSocket that may carry a token. */
export const socketUrl = z.url({ abort: true }).refine((url) => isConfidential(new URL(url)));

/** A WebSocket that carries JSON. */
export interface JsonSocket<Frame> {
  /** Ends when the socket closes. Frames of another form are left out. */
  readonly frames: AsyncIterable<Frame>;
  send(frame: object): void;
  /** Calls `work` after `firstMs`, and then every `everyMs`, until the signal aborts. */
  repeat(work: () => void, everyMs: number, firstMs?: number): void;
  /** Sends pings, and calls `answered` for each pong. */
  pingEvery(ms: number, answered: () => void): void;
  closeCode(): number | undefined;
}

/** Opens a WebSocket. The signal destroys it without a closing handshake, which a dead connection would never finish. */
export function openSocket<Frame>(url: string, frame: z.ZodType<Frame>, clock: Clock, signal: AbortSignal): JsonSocket<Frame> {
  signal.throwIfAborted();
  const dispatcher = createAgent({ connect: { signal }, webSocket: { maxPayloadSize: 2 ** 22 } });
  const socket = new WebSocket(url, { dispatcher });
  const messages = on(socket, "message", { signal, close: ["close"] });
  let code: number | undefined;
  socket.addEventListener("close", (event) => {
    code = event.code;
  });
  async function* read() {
    for await (const [{ data }] of messages) {
      const parsed = frame.safeParse(jsonOf(String(data)));
      if (parsed.success && !signal.aborted) yield parsed.data;
    }
  }
  const repeat = (work: () => void, everyMs: number, firstMs = everyMs) => {
    const loop = async () => {
      for (let ms = firstMs; ; ms = everyMs) await clock.sleep(ms, signal).then(work);
    };
    loop().catch(() => undefined);
  };
  return {
    frames: read(),
    repeat,
    send: (sent) => socket.send(JSON.stringify(sent)),
    pingEvery(ms, answered) {
      const pong = (event: unknown) => (event as { websocket: WebSocket }).websocket === socket && answered();
      subscribe("undici:websocket:pong", pong);
      signal.addEventListener("abort", () => unsubscribe("undici:websocket:pong", pong));
      repeat(() => ping(socket), ms);
    },
    closeCode: () => code,
  };
}
