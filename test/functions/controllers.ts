import type { SiteWorker } from "#config/wire/site-worker.ts";
import { startWatchers } from "#config/wire/start-watchers.ts";
import type { Controller, Stop } from "#events";
import { defaultConfig } from "./assemble.ts";

export type ControllerOptions = Partial<Parameters<typeof startWatchers>[1]> & { config?: object };

/** Starts the product's list of controllers over fake ports. */
export async function startControllers(
  { guardsOver, ports, worker }: Pick<SiteWorker, "worker" | "ports" | "guardsOver">,
  { config, ...options }: ControllerOptions = {},
): Promise<Stop> {
  const stops: Stop[] = [];
  const started = (stop: Stop) => void stops.unshift(stop);
  const watching = { watchesCluster: true, watchesTalos: !ports.talos.absent, arms: undefined, refused: () => undefined };
  // Fake machines lack the fields that only the configuration has.
  const machines = ports.inventory.machines() as unknown as typeof defaultConfig.machines;
  await startWatchers(
    { ...defaultConfig, machines, ...config },
    { ...watching, worker, ports, guardsOver, started, stopAfterWorker: started, ...options },
  );
  return async () => {
    for (const stop of stops.splice(0)) await stop();
  };
}

/** For `adapt`: keeps the controllers with these names; default all. */
export const only = (names?: readonly string[]) => (controller: Controller) =>
  !names || names.includes(controller.name) ? controller : undefined;
