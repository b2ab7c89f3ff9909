import { dashboardRoutes } from "#adapters/dashboard/routes.ts";
import type { PageRoute } from "#adapters/http/route.ts";
import { signOnRoutes } from "#adapters/http/sign-on/routes.ts";
import { memoize, runController, type Stop, systemClock, type Worker } from "#events";
import type { ScreenSources } from "#functions/operator/screen/board.ts";
import { historyController } from "#functions/operator/screen/history.ts";
import { createScreen } from "#functions/operator/screen/screen.ts";
import { readCron } from "../schema/cron.ts";
import type { Config } from "../schema/schema.ts";
import { builtinOperations, isBuiltin } from "./functions.ts";
import { schedulesOf } from "./schedules.ts";

const descriptions: Readonly<Record<string, string>> = {
  "etcd-snapshot": "etcd snapshot",
  "drift-check": "Configuration drift check",
};

/** Returns the routes of the dashboard. Where watts are measured, it starts to record them for its graphs. */
export function openDashboard(
  config: Config,
  parts: Pick<ScreenSources, "clusterHealth" | "operator" | "ports"> & { worker: Worker; started: (stop: Stop) => void },
): readonly PageRoute[] {
  const { ports, started, worker } = parts;
  if (config.watts || ports.policy.scale.size > 0)
    started(runController(worker.runtime, historyController(worker.runtime, ports, config.timezone)));
  // Finding a time in a time zone is slow, so it is done once a minute.
  const after = memoize((minute: number) => {
    const now = minute * 60_000;
    const due = schedulesOf(config).map(({ cron, name }) => ({
      at: readCron(cron, config.timezone)?.next(now),
      what: descriptions[name] ?? name,
    }));
    return [...due, { at: ports.policy.quietUntil(now), what: "Quiet hours end" }].flatMap(({ at, what }) => (at ? { at, what } : []));
  }, 1);
  const scheduled = (now: number) => after(Math.floor(now / 60_000));
  const screen = createScreen({
    ...parts,
    runtime: worker.runtime,
    runs: worker.runs,
    scheduled,
    isBuiltin,
    operations: builtinOperations,
  });
  return [...dashboardRoutes(screen), ...signOnRoutes(config.http, systemClock)];
}
