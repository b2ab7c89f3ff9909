import { finderOf } from "#adapters/inventory/mod.ts";
import { findInBmcEvents } from "#adapters/triggers/bmc/records.ts";
import { findPersisting } from "#adapters/triggers/persisting.ts";
import type { ProblemSource } from "#events";
import { findMissingCluster, findRefusedBoots } from "#functions/install/controllers/problems.ts";
import { findUncordoned, rejectedChanges } from "#functions/monitoring/cordons/problems.ts";
import { findMissingInstances } from "#functions/monitoring/host/instances.ts";
import { functionProblems } from "#functions/monitoring/supervision/problems.ts";
import { findFailedTaint } from "#functions/recovery/controllers/failed-taint.ts";
import { findNewNodes } from "#functions/recovery/controllers/new-nodes.ts";
import { findUnstableApi } from "#functions/recovery/controllers/unstable-api.ts";
import { findFaultyParts } from "#functions/repair/controllers/diagnosis/faulty-parts.ts";
import { findSetAside } from "#functions/repair/controllers/gpu-needs.ts";
import { findUpsFaults } from "#functions/ups/controllers/fault-problems.ts";
import type { Config } from "../schema/schema.ts";
import { differentMachines, expiringLogins, missingSnapshots } from "./attention.ts";
import type { WatcherOptions } from "./watchers.ts";

/** The sources of problems that need no loop of their own, and depend only on the store and the Nodes. */
export function derivedSources(config: Config, { ports, worker: { runtime } }: WatcherOptions): Record<string, ProblemSource> {
  return {
    functions: functionProblems(runtime),
    "new-nodes": async () =>
      config.cluster?.newNodes === "ignore" ? [] : findNewNodes(ports.cluster.seen()?.nodes ?? [], ports.inventory, runtime.clock.now()),
    "bmc-events": findInBmcEvents(runtime, finderOf(ports.inventory)),
    "faulty-parts": () => findFaultyParts(runtime, ports),
    "failed-taint": () => findFailedTaint(runtime, ports),
    "rejected-change": rejectedChanges(runtime),
    uncordoned: () => findUncordoned(runtime, ports),
    "gpus-aside": () => findSetAside(ports),
  };
}

/** The other sources of problems that need no loop of their own. */
export function polledSources(config: Config, options: WatcherOptions): Record<string, ProblemSource> {
  const { ports } = options;
  const { runtime } = options.worker;
  return {
    ...options.sources,
    snapshots: missingSnapshots(config, ports.snapshots, runtime.clock),
    logins: expiringLogins(config, ports.talos, runtime.clock),
    "ups-faults": () => findUpsFaults(runtime, ports.supplies),
    "cluster-unstable": async () => findUnstableApi(runtime),
    workers: () => differentMachines(runtime.store),
    instances: () => findMissingInstances(runtime),
    "no-cluster": () => findMissingCluster(runtime, ports),
    "boot-refused": () => findRefusedBoots(runtime, ports),
    "alert-persists": () => findPersisting(runtime, ports.inventory),
    // Ends the entry of a broker that was removed from the configuration.
    ...(!config.mqtt && { mqtt: async () => [] }),
    // Ends the entries of a UPS that was removed from the configuration.
    ...(ports.supplies.length === 0 && { ups: async () => [] }),
  };
}
