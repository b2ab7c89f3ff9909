import { fetch } from "undici";
import { createAgent } from "../http-client.ts";

/** How a server syncs its disk: before every response (`always`), or at an interval in milliseconds. */
export type SyncSetting = "always" | number;

/** The usual port for monitoring nats-server. */
const MONITORING_PORT = 8222;

/**
 * Reads how a server syncs from its monitoring page, because servers do not report it to clients. Tries the usual port on each server, and
 * only uses the page of the server that this client is connected to. Returns `undefined` if there is no such page. Never rejects.
 */
export async function readSync(servers: string | readonly string[], id: string, signal: AbortSignal): Promise<SyncSetting | undefined> {
  for (const server of [servers].flat()) {
    const url = new URL(server.includes("://") ? server : `nats://${server}`);
    try {
      const within = AbortSignal.any([signal, AbortSignal.timeout(2000)]);
      const dispatcher = createAgent({}, within);
      const answer = await fetch(`http://${url.hostname}:${MONITORING_PORT}/jsz`, { dispatcher, signal: within, redirect: "error" });
      const page = (await answer.json()) as { server_id?: unknown; config?: { sync_interval?: unknown; sync_always?: unknown } } | null;
      if (page?.server_id !== id) continue;
      if (page.config?.sync_always === true) return "always";
      // Go writes durations in nanoseconds.
      const interval = Number(page.config?.sync_interval);
      if (interval > 0) return interval / 1e6;
    } catch {
      // This server has no monitoring page, or does not answer.
    }
  }
  return undefined;
}
