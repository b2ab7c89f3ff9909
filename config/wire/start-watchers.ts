import { finderOf } from "#adapters/inventory/mod.ts";
import type { PowerWatcher } from "#adapters/power/watcher.ts";
import { attentionController, controllerSources, isDeviceFailure, runController, type SiteController } from "#events";
import { isKnownRefusal } from "#functions/operator/readiness/access.ts";
import { createIsCovered } from "#functions/recovery/controllers/covered.ts";
import { findRepairWork } from "#functions/recovery/controllers/repair-work.ts";
import { findSick } from "#functions/repair/controllers/diagnosis/problems.ts";
import { nodeChanges } from "#functions/shared/fleet/node-changes.ts";
import type { Config } from "../schema/schema.ts";
import { refusedConfiguration } from "./attention.ts";
import { derivedSources, polledSources } from "./problem-sources.ts";
import { bmcWatchersOf, listControllers, shareWatch, type WatcherOptions } from "./watchers.ts";

/** Starts all controllers, and last the one that lists their problems. Each stop function is handed over as soon as its controller runs. */
export async function startWatchers(config: Config, options: WatcherOptions): Promise<Pick<PowerWatcher, "readNow">> {
  const { adapt = (controller) => controller, ports, refused, started, stopAfterWorker, watchesCluster } = options;
  const { runtime } = options.worker;
  const ofRecords = derivedSources(config, options);
  const sources = { ...polledSources(config, options), ...ofRecords };
  const derived = new Set(Object.keys(ofRecords));
  // A cluster that does not answer, or rejects Lightsout, is one problem, not one for each controller that asks it.
  const isOutage = (error: unknown): boolean =>
    (isDeviceFailure(error) && !ports.cluster.seen()?.reachable) || isKnownRefusal(error, runtime);
  const start = async (controller: SiteController): Promise<void> => {
    const adapted = adapt({ isOutage, ...controller });
    if (!adapted) return;
    const running = runController(runtime, adapted);
    (controller.outlivesWorker ? stopAfterWorker : started)(running);
    const source = controller.source ?? adapted.name;
    if (running.problems) sources[source] = running.problems;
    if (controller.isDerived) derived.add(source);
    await running.started;
  };
  const bmcWatchers = bmcWatchersOf(config, options);
  const shared = shareWatch(ports.cluster);
  for (const controller of await listControllers(config, options, bmcWatchers, shared)) await start(controller);
  // A source that reports no problems ends the entries of a controller that no longer runs.
  for (const source of controllerSources) sources[source] ??= async () => [];

  const isCovered = watchesCluster ? createIsCovered(ports, runtime) : undefined;
  const attention = attentionController({
    runtime,
    placeOf: finderOf(ports.inventory),
    problems: sources,
    derived: { sources: derived, nodes: nodeChanges(shared.observed) },
    diagnoses: findSick({ runtime, ports }),
    isCovered,
    repairs: findRepairWork({ runtime, ports }, isCovered),
    nodes: () => ports.cluster.seen()?.nodes,
    areNodesStale: () => ports.cluster.seen()?.reachable === false,
    ownProblems: () => refusedConfiguration(refused()),
  });
  await start(attention);
  return { readNow: bmcWatchers.power.readNow };
}
