import { hostOf, isLoopback } from "#adapters/url-host.ts";
import type { Shell } from "./shell.ts";

const pollMs = 250;

/**
 * `systemctl restart` returns before Lightsout has opened its port, so the next command has to wait. The returned function pauses while
 * the service starts, and returns whether to connect again. It follows only one process, so that a crash loop ends the wait.
 */
export function serviceWait({ clock, hooks }: Shell, url: string): () => Promise<boolean> {
  let awaited: number | undefined;
  return async () => {
    const pid = isLoopback(hostOf(url)) ? await hooks.startingService?.() : undefined;
    if (pid === undefined || pid !== (awaited ?? pid)) return false;
    if (awaited === undefined) hooks.err("Waiting for the service to start");
    awaited = pid;
    await clock.sleep(pollMs);
    return true;
  };
}
