// Judges the permissions on the servers of a NATS store, for `doctor` and for each start.
import type { Check } from "#adapters/cli/mod.ts";
import { askRights, type NatsRights } from "#adapters/nats/mod.ts";
import type { RuntimeLog } from "#events";
import type { StoreConfig } from "../schema/schema.ts";
import { natsAddress } from "./stores.ts";

export type NatsStore = Extract<StoreConfig, { kind: "nats" }>;

export const isLocal = ({ servers }: NatsStore): boolean =>
  servers.every((server) => ["127.0.0.1", "localhost", "[::1]"].includes(new URL(server).hostname));

export const usersAdvice =
  "Create one user for Lightsout and one for each other program, as in `lightsout file nats-server.conf` (docs/how-to/two-hosts.md#nats-store)";

export function judgeRights({ anybody, everything }: NatsRights, store: NatsStore): Pick<Check, "result" | "seen" | "todo"> {
  if (anybody) {
    const seen = "anyone who can reach the server can lift a freeze, end a hold or trust a machine without logging in";
    return { result: isLocal(store) ? "warning" : "failure", seen, todo: usersAdvice };
  }
  if (!everything)
    return { result: "ok", seen: "this user has only the permissions that Lightsout needs, and the server requires a login" };
  const seen = "this user has full access to its account, as does every other unrestricted user in that account";
  return { result: "warning", seen, todo: usersAdvice };
}

/** Logs a warning if this login, or a client without a login, has more rights on the NATS servers than it should. */
export async function warnOfRights(store: NatsStore, site: string, log: Pick<RuntimeLog, "note">): Promise<void> {
  const { result, seen, todo } = judgeRights(await askRights(natsAddress(store), site), store);
  if (result !== "ok") log.note("warn", `NATS: ${seen}. ${todo}`);
}
