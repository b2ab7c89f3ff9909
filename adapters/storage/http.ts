import { request } from "undici";
import { z } from "zod";
import { jsonOf } from "#events";
import { authorizationOf } from "../authorization.ts";
import type { Secret } from "../values.ts";
import { clientOf, type Use } from "./gates.ts";
import { badAnswer, type GateServer, line, readFrom } from "./server.ts";

const client = z
  .string()
  .transform(clientOf)
  .pipe(z.union([z.ipv6(), z.string().regex(/^[\w.-]+$/)]));
const answer = z.object({ attached: z.array(z.object({ client, what: line.default("storage") })) });

const hint = 'It must answer 200 with {"attached": [{"client": "an IP address or a name"}]}';

/** Reads the clients of any storage from a URL that the site provides. Follows no redirect. */
export function readHttpGate(server: GateServer, { token, url }: { url: string; token?: Secret | undefined }): Promise<readonly Use[]> {
  return readFrom(server, async (dispatcher) => {
    const headers = { accept: "application/json", "cache-control": "no-cache", ...authorizationOf({ token }) };
    const { body, statusCode } = await request(url, { dispatcher, headers });
    const { data } = answer.safeParse(jsonOf(await body.text()));
    if (statusCode !== 200) throw badAnswer(`it answered ${statusCode}`, [401, 403].includes(statusCode) ? "Check its token" : hint);
    if (!data) throw badAnswer("its response is not a list of clients", hint);
    return data.attached;
  });
}
