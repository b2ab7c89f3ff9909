import { hostname } from "node:os";
import { ownerOf } from "#adapters/embedded/lock.ts";
import { LightsoutError, listed } from "#events";
import type { Header } from "../../backup/format.ts";
import type { Config } from "../../schema/schema.ts";
import type { Environment } from "../../schema/secret.ts";
import { findRunning, listenOf, servesSite } from "../doctor/server.ts";

/**
 * Throws `LO_STORE_SERVING` if the Lightsout of a backup still runs, or may. Two of them with two stores know nothing of each other's
 * claims, and would both recover the same machine.
 *
 * @param stopped a person says that it is stopped. That counts only where this host cannot see it
 */
export async function checkOldSite(config: Config, header: Header, env: Environment, stopped: boolean): Promise<void> {
  const seen = await seenRunning(config, header, env);
  if (seen !== undefined) {
    throw new LightsoutError(
      "LO_STORE_SERVING",
      `Lightsout is still running: ${seen}. Two instances with separate stores would act on the same machines`,
      {
        hint: "Stop it first. If you are migrating, make a new backup after stopping it, so that no data is lost",
      },
    );
  }
  const doubtful = stopped ? [] : header.workers.flatMap((worker) => mayRun(worker) ?? []);
  if (doubtful.length === 0) return;
  throw new LightsoutError(
    "LO_STORE_SERVING",
    `Lightsout was running when the backup was made, and may still be running: ${listed([...new Set(doubtful)])}`,
    {
      hint: "Both instances would act on the same machines. Make sure that the old one is stopped and will not restart, then add --stopped",
    },
  );
}

async function seenRunning(config: Config, { from }: Header, env: Environment): Promise<string | undefined> {
  const pid = from.kind === "embedded" && from.host === hostname() ? ownerOf(from.where) : undefined;
  if (pid !== undefined) return `process ${pid} has ${from.where} open`;
  const running = await findRunning(config, listenOf(config, env.LIGHTSOUT_LISTEN), env.LIGHTSOUT_TOKEN);
  return servesSite(running, config.site) ? `it responds at ${running.url}` : undefined;
}

/** Where a worker may still run. `undefined` if it has ended. */
function mayRun({ host, pid }: Header["workers"][number]): string | undefined {
  if (host !== hostname() || pid === undefined) return `on ${host ?? "an unknown host"}`;
  return pid !== process.pid && exists(pid) ? `as process ${pid} of this host` : undefined;
}

function exists(pid: number): boolean {
  try {
    // Signal 0 sends nothing.
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
