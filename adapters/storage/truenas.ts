import { type Agent, WebSocket } from "undici";
import { z } from "zod";
import { jsonOf, LightsoutError } from "#events";
import { hostInUrl } from "../url-host.ts";
import { type Secret, shown } from "../values.ts";
import { ipOf, type StorageGate, type Use } from "./gates.ts";
import { badAnswer, type GateServer, line, readFrom } from "./server.ts";

const word = z.string().regex(/^[A-Z_]{1,32}$/);
const response = z.object({ id: z.number(), result: z.unknown().optional(), error: z.unknown().optional() });
const refusal = z.object({ code: z.number(), data: z.object({ errname: word }).optional().catch(undefined) });
const login = z.object({ response_type: word });
const iscsiSessions = z.array(z.object({ initiator: line.optional(), initiator_addr: z.string(), target: line }));
const nvmeSessions = z.array(z.object({ host_traddr: z.string(), subsys_id: z.number() }));
const unknownMethod = "-32601";

const version = "Check that it is TrueNAS 25.04 or newer";

/** Reads the iSCSI and NVMe-oF sessions of TrueNAS, by JSON-RPC 2.0 over a WebSocket. Needs TLS: TrueNAS revokes a key sent in plain text. */
export function readTrueNas(
  server: GateServer,
  at: { address: string; port: number; user: string; key: Secret },
  onGap?: Parameters<StorageGate["read"]>[0],
): Promise<readonly Use[]> {
  const { address, key, port, user } = at;
  return readFrom(server, async (agent) => {
    const call = await open(`wss://${hostInUrl(address)}:${port}/api/current`, agent);
    const { data } = login.safeParse(await call("auth.login_ex", [{ mechanism: "API_KEY_PLAIN", username: user, api_key: key.reveal() }]));
    if (data?.response_type !== "SUCCESS") {
      const hint = "Check storage.truenas.user, and that the key is this user's and has neither expired nor been revoked";
      throw badAnswer(`the login of ${user} ended with ${data?.response_type ?? "an unknown answer"}`, hint);
    }
    const iscsi = iscsiUses(await call("iscsi.global.sessions", []));
    const nvme = await call("nvmet.global.sessions", []).catch((error: unknown) => {
      // The method is new in 25.10. A key that was made for iSCSI alone goes on working.
      if (!(error instanceof Refusal) || ![unknownMethod, "EACCES"].includes(error.why)) throw error;
      if (error.why === "EACCES")
        onGap?.(`${user} may not read NVMe-oF sessions`, "If machines use NVMe-oF, give that user the role SHARING_NVME_TARGET_READ");
      return [];
    });
    return [...iscsi, ...nvmeUses(nvme)];
  });
}

function addressOf(from: string, what: string): string {
  const address = ipOf(from);
  if (address === undefined) throw badAnswer(`${what} comes from ${shown(from)}, which is not an IP address`, version);
  return address;
}

function iscsiUses(answer: unknown): Use[] {
  const listed = iscsiSessions.safeParse(answer);
  if (!listed.success) throw badAnswer("its response is not a list of sessions", version);
  return listed.data.map(({ initiator: name = "", initiator_addr: from, target }) => {
    const what = `an iSCSI session to ${target}`;
    const initiator = name.toLowerCase();
    // With LIO as its target, TrueNAS knows no address of an initiator that has no ACL.
    return { client: from === "" && initiator ? initiator : addressOf(from, what), ...(initiator && { initiator }), what };
  });
}

function nvmeUses(answer: unknown): Use[] {
  const listed = nvmeSessions.safeParse(answer);
  if (!listed.success) throw badAnswer("its response is not a list of NVMe-oF sessions", version);
  return listed.data.map(({ host_traddr: from, subsys_id: subsystem }) => {
    const what = `an NVMe-oF session to subsystem ${subsystem}`;
    return { client: addressOf(from, what), what };
  });
}

/** TrueNAS has answered a call with an error. `why` is the error's name, or else its code. */
class Refusal extends LightsoutError {
  readonly why: string;
  constructor(method: string, why: string) {
    super("LO_STORAGE", `${method} failed with ${why}`, { hint: `${version}, and that the user may read iSCSI` });
    this.why = why;
  }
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
    throw new Refusal(method, String(why?.data?.errname ?? why?.code ?? "an error"));
  };
}
