import { hasUnknownEffect, present } from "#events";
import { at } from "../fields.ts";
import type { Exchange } from "../http.ts";
import type { TrafficListener } from "../transcript.ts";
import type { Reply } from "./reply.ts";

const keptHeaders: readonly string[] = ["etag", "location", "retry-after"];
const withSecrets = /\/(Sessions|AccountService|Accounts|Subscriptions)(\/|\?|$)/i;

/** Reports a request when it has ended. Logins and accounts are never reported. */
export function reportTraffic(
  listener: TrafficListener,
  sent: Omit<Exchange, "body"> & { readonly body?: unknown },
  replying: Promise<Reply>,
): void {
  const { body, changes, headers, method, path } = sent;
  const token = headers?.["x-auth-token"];
  if (token !== undefined) listener.secret(token);
  if (withSecrets.test(path) || at(body, "Password") !== undefined) return;
  const request = { request: `${method} ${path}`, ...(changes && { isWrite: true as const }) };
  const asked = { ...request, ...present({ ifMatch: headers?.["if-match"], body }) };
  replying.then(
    (reply) => {
      const kept = Object.fromEntries(keptHeaders.flatMap((name) => (reply.header(name) ? [[name, reply.header(name) ?? ""]] : [])));
      listener.traffic({ ...asked, answer: { status: reply.status, headers: kept, body: reply.body } });
    },
    (error: unknown) => {
      const wasSent = !changes || hasUnknownEffect(error);
      if (wasSent) listener.traffic(asked);
    },
  );
}
