import { type Agent, WebSocket } from "undici";
import { z } from "zod";
import { jsonOf } from "#events";
import { hostInUrl } from "../url-host.ts";
import { type Secret, shown } from "../values.ts";
import { ipOf, type Use } from "./gates.ts";
import { badAnswer, type GateServer, line, readFrom } from "./server.ts";

const word = z.string().regex(/^[A-Z_]{1,32}$/);
const response = z.object({ id: z.number(), result: z.unknown().optional(), error: z.unknown().optional() });
const refusal = z.object({ code: z.number(), data: z.object({ errname: word }).optional().catch(undefined) });
const login = z.object({ response_type: word });
const sessions = z.array(z.object({ initiator_addr: z.string(), target: line }));

const version = "Check that it is TrueNAS 25.04 or newer";

/** Reads the iSCSI sessions of TrueNAS, by JSON-RPC 2.0 over a WebSocket. Needs TLS: TrueNAS revokes a key sent in plain text. */
export function readTrueNas(server: GateServer, at: { address: string; port: number; user: string; key: Secret }): Promise<readonly Use[]> {
  const { address, key, port, user } = at;
  return readFrom(server, async (agent) => {
    const call = await open(`wss://${hostInUrl(address)}:${port}/api/current`, agent);
    const { data } = login.safeParse(await call("auth.login_ex", [{ mechanism: "API_KEY_PLAIN", username: user, api_key: key.reveal() }]));
    if (data?.response_type !== "SUCCESS") {
      const hint = "Check storage.truenas.user, and that the key is this user's and has neither expired nor been revoked";
      throw badAnswer(`the login of ${user} ended with ${data?.response_type ?? "an unknown answer"}`, hint);
    }
    const listed = sessions.safeParse(await call("iscsi.global.sessions", []));
    if (!listed.success) throw badAnswer("its answer is not a list of sessions", version);
    return listed.data.map(({ initiator_addr: from, target }) => {
      const client = ipOf(from);
      if (client === undefined) throw badAnswer(`a session to ${target} comes from ${shown(from)}, which is not an IP address`, version);
      return { client, what: `an iSCSI session to ${target}` };
    });
  });
}

/** Returns a function that makes one call at a time. */
async function open(url: string, dispatcher: Agent) {
  const socket = new WebSocket(url, { dispatcher });
  const closed = new Promise<never>((_, reject) => {
    socket.onclose = () => reject(badAnswer(`it refused or closed the WebSocket ${url}`, version));
  });
  await Promise.race([closed, new Promise((opened) => socket.addEventListener("open", opened))]);
  let id = 0;
  return async (method: string, params: readonly unknown[]): Promise<unknown> => {
    id += 1;
    const answered = new Promise<z.output<typeof response>>((resolve) => {
      socket.onmessage = (message) => {
        // TrueNAS also sends notifications.
        const { data } = response.safeParse(jsonOf(String(message.data)));
        if (data?.id === id) resolve(data);
      };
    });
    socket.send(JSON.stringify({ jsonrpc: "2.0", id, method, params }));
    const { error, result } = await Promise.race([answered, closed]);
    if (error === undefined || error === null) return result;
    // The text of an error may repeat the parameters, and so the key.
    const { data: why } = refusal.safeParse(error);
    throw badAnswer(
      `${method} failed with ${why?.data?.errname ?? why?.code ?? "an error"}`,
      `${version}, and that the user may read iSCSI`,
    );
  };
}
