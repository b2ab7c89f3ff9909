import { randomUUID } from "node:crypto";
import { type WebSocket, WebSocketServer } from "ws";
import { z } from "zod";
import type { WebService } from "./web-service.ts";

const properties = z.object({ os: z.string(), browser: z.string(), device: z.string() });
const frame = z.discriminatedUnion("op", [
  z.object({ op: z.literal(1), d: z.int().nullable() }),
  z.object({ op: z.literal(2), d: z.object({ token: z.string(), intents: z.int(), properties }) }),
  z.object({ op: z.literal(6), d: z.object({ token: z.string(), session_id: z.string(), seq: z.int() }) }),
]);

/** Adds Discord's gateway to a service. It keeps one session, and repeats what a resuming client has missed. */
export function addGateway(web: WebService, token: string) {
  const url = web.url.replace("http", "ws");
  const logins: ("identify" | "resume")[] = [];
  let session: { id: string; socket: WebSocket; events: object[] } | undefined;
  const send = (socket: WebSocket | undefined, sent: object) => socket?.send(JSON.stringify({ s: null, t: null, ...sent }));
  const dispatch = (t: string, d: object) => {
    if (!session) return;
    const event = { op: 0, t, d, s: session.events.length + 1 };
    session.events.push(event);
    send(session.socket, event);
  };
  const receive = (socket: WebSocket, path: string, got: z.output<typeof frame> | undefined) => {
    if (!got) return socket.close(4002);
    if (got.op === 1) return send(socket, { op: 11 });
    if (got.d.token !== token) return socket.close(4004);
    if (got.op === 2) {
      logins.push("identify");
      session = { id: randomUUID(), socket, events: [] };
      return dispatch("READY", { v: 10, session_id: session.id, resume_gateway_url: `${url}/resume`, guilds: [] });
    }
    if (got.d.session_id !== session?.id || !path.startsWith("/resume")) return send(socket, { op: 9, d: false });
    logins.push("resume");
    session.socket = socket;
    for (const event of session.events.slice(got.d.seq)) send(socket, event);
    dispatch("RESUMED", {});
  };
  new WebSocketServer({ server: web.server, maxPayload: 4096 }).on("connection", (socket, { url: path = "" }) => {
    socket.on("message", (data) => receive(socket, path, frame.safeParse(JSON.parse(String(data))).data));
    socket.on("close", (code) => {
      if (session?.socket === socket && code <= 1001) session = undefined;
    });
    send(socket, { op: 10, d: { heartbeat_interval: 41_250 } });
  });
  return {
    ...{ url, logins, dispatch },
    askToReconnect: () => send(session?.socket, { op: 7, d: null }),
    forgetSession() {
      session = undefined;
    },
  };
}
