import { parseConfig } from "#config/load.ts";
import { startWatchers } from "#config/wire/start-watchers.ts";
import type { Controller, Stop, Worker } from "#events";
import type { Ports } from "#functions/shared/define/define.ts";
import { guardsOf } from "./assemble.ts";

const defaults = parseConfig("{ site: test, grace: 40s, machines: [{ name: any }] }", {
  file: "lightsout.yaml",
  folder: "/nonexistent",
  env: {},
});

/** Starts the product's list of controllers over fake ports. */
export async function startControllers(
  { ports, worker }: { worker: Worker; ports: Ports },
  { config, ...options }: Partial<Parameters<typeof startWatchers>[1]> & { config?: object } = {},
): Promise<Stop> {
  const stops: Stop[] = [];
  const started = (stop: Stop) => void stops.unshift(stop);
  const watching = { watchesCluster: true, watchesTalos: !ports.talos.absent, arms: undefined, refused: () => undefined };
  await startWatchers(
    { ...defaults, machines: ports.inventory.machines(), ...config },
    { ...watching, worker, ports, guardsOver: (look) => guardsOf(look.runtime, look), started, stopAfterWorker: started, ...options },
  );
  return async () => {
    for (const stop of stops.splice(0)) await stop();
  };
}

/** For `adapt`: keeps the controllers with these names; default all. */
export const only = (names?: readonly string[]) => (controller: Controller) =>
  !names || names.includes(controller.name) ? controller : undefined;
