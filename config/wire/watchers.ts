import { hash } from "node:crypto";
import { watchKubeletCertificates } from "#adapters/cluster/kubelet-certificate-watcher.ts";
import type { Cluster, Picture } from "#adapters/cluster/port.ts";
import { finderOf } from "#adapters/inventory/mod.ts";
import { watchArms } from "#adapters/netboot/mod.ts";
import type { Arms } from "#adapters/netboot/port.ts";
import { watchPendingUpgrades, watchTalos } from "#adapters/os/watcher.ts";
import { withLowPriority } from "#adapters/power/governor.ts";
import { watchHardware } from "#adapters/power/hardware-watcher.ts";
import { type PowerWatcher, watchPower } from "#adapters/power/watcher.ts";
import { findInBmcEvents } from "#adapters/triggers/bmc/records.ts";
import {
  type Incident,
  jittered,
  keepAttention,
  milliseconds,
  type RuntimeContext,
  type Source,
  type Stop,
  shareOf,
  startPolling,
  startRounds,
  type Worker,
} from "#events";
import type { Ports } from "#functions/define.ts";
import { findSick } from "#functions/diagnosis/attention.ts";
import { watchHealth } from "#functions/diagnosis/watcher.ts";
import { driftSource } from "#functions/drift/attention.ts";
import { watchDrift } from "#functions/drift/watcher.ts";
import { findInGpus } from "#functions/gpus/attention.ts";
import { findSetAside } from "#functions/gpus/repair-needs.ts";
import { watchGpus } from "#functions/gpus/watcher.ts";
import { findInCluster } from "#functions/recovery/attention.ts";
import { createIsCovered } from "#functions/recovery/covered.ts";
import { findNewNodes } from "#functions/recovery/new-nodes.ts";
import { createStormKeeper } from "#functions/recovery/storms.ts";
import { watchCluster } from "#functions/recovery/watcher.ts";
import { watchRepairs } from "#functions/repair/watcher.ts";
import { findInCapacity } from "#functions/scaling/attention.ts";
import { startScaler } from "#functions/scaling/scaler.ts";
import type { Config } from "../schema/schema.ts";
import { differentMachines, expiringLogins, missingSnapshots, type RefusedConfig, refusedConfiguration } from "./attention.ts";
import { watchAttested } from "./attested.ts";
import { stormLimits } from "./policy.ts";
import { schedulesOf, startSchedules } from "./schedules.ts";

interface WatcherOptions {
  readonly worker: Worker;
  readonly ports: Ports;
  readonly arms: Arms | undefined;
  readonly watchesCluster: boolean;
  readonly watchesTalos: boolean;
  /** Intervals that override the defaults. */
  readonly intervalsMs?: Readonly<Record<"nodes" | "serving" | "power" | "talos" | "scaler" | "ups", number>>;
  /** Why a newer configuration is not in use. */
  readonly refused: () => RefusedConfig | undefined;
  /** Other causes that need a person. */
  readonly sources?: Readonly<Record<string, Source>>;
  readonly started: (stop: Stop) => void;
  /** Like `started`, but for what is stopped after the worker. */
  readonly stopAfterWorker: (stop: Stop) => void;
}

/** Starts all watchers and schedules. Each one's stop function is passed to `started` as soon as it runs. */
export async function startWatchers(config: Config, options: WatcherOptions): Promise<Pick<PowerWatcher, "readNow">> {
  const { arms, intervalsMs, ports, refused, started, stopAfterWorker, watchesCluster, worker } = options;
  const { runtime, runs } = worker;
  const placeOf = finderOf(ports.inventory);
  const sources: Record<string, Source> = {
    ...options.sources,
    snapshots: missingSnapshots(config, ports.snapshots, runtime.clock),
    logins: expiringLogins(config, ports.talos, runtime.clock),
    workers: () => differentMachines(runtime.store),
    "new-nodes": async () =>
      config.cluster?.newNodes === "ignore" ? [] : findNewNodes(ports.cluster.seen()?.nodes ?? [], ports.inventory, runtime.clock.now()),
    "bmc-events": findInBmcEvents(runtime, placeOf),
    "gpus-aside": () => findSetAside(ports),
    // Ends the entry of a broker that was removed from the configuration.
    ...(!config.mqtt && { mqtt: async () => [] }),
    // Ends the entries of scaling when no pool scales any more.
    capacity: async () => [],
    // Ends the entries of GPUs when no machine has any more.
    gpus: async () => [],
    // Ends the entries of a UPS that was removed from the configuration.
    ...(ports.supplies.length === 0 && { ups: async () => [] }),
  };
  started(forgetRemoved(runtime, ports));
  started(await startRounds(runtime, runs));
  const health = watchHealth(runtime, ports, { withLowPriority, ...(intervalsMs && { slowerBy: intervalsMs.nodes / 5000 }) });
  started(health);
  if (watchesCluster) Object.assign(sources, await startClusterWatchers(config, options, health.saw));
  // A stopping worker keeps its share of the machines for as long as it has its lease, so their watchers stop after it.
  const { readNow } = startMachineWatchers(config, options);
  if (ports.inventory.machines().some(({ gpus }) => gpus > 0)) {
    stopAfterWorker(watchGpus(runtime, ports));
    sources.gpus = () => findInGpus(runtime, ports);
  }
  const drift = watchDrift(worker, ports, { hasCluster: watchesCluster, everyMs: intervalsMs && 3 * intervalsMs.nodes });
  started(drift.stop);
  sources[driftSource] = drift.find;
  if (arms) started(await watchArms({ arms, runtime, runs }));
  const isCovered = watchesCluster ? createIsCovered(ports, runtime) : undefined;
  // A stopping worker may wait minutes for its runs, and keeps its lease meanwhile. While that lease exists, other workers may rely on this
  // one to update the list. So it must continue until the worker has stopped.
  const diagnose = findSick({ runtime, ports }, isCovered);
  const nodes = () => ports.cluster.seen()?.nodes;
  stopAfterWorker(keepAttention({ runtime, placeOf, sources, diagnose, isCovered, nodes, own: () => refusedConfiguration(refused()) }));
  if (ports.supplies.length > 0) stopAfterWorker((await import("#functions/ups/watcher.ts")).watchUps(worker, ports, intervalsMs?.ups));
  const { accept } = worker;
  const { clock, log, site } = runtime;
  started(startSchedules({ schedules: schedulesOf(config), timezone: config.timezone, site, accept, clock, log }));
  return { readNow };
}

/** Watches Nodes, storms, the certificates of kubelets and pending pods. Returns the sources of what needs a person there. */
async function startClusterWatchers(
  config: Config,
  { intervalsMs, ports, started, worker }: WatcherOptions,
  saw: (picture: Picture) => void,
): Promise<Record<string, Source>> {
  const { runtime, runs } = worker;
  const { inventory } = ports;
  const keepStorms = createStormKeeper({ runtime, inventory, limits: stormLimits(config) });
  const shown = findInCluster({ runtime, placeOf: finderOf(inventory) });
  const cluster = withObservers(ports.cluster, keepStorms, shown.saw, saw);
  const graceMs = milliseconds(config.grace);
  started(await watchCluster({ cluster, runtime, runs, graceMs, ...(intervalsMs && { tickMs: intervalsMs.nodes }) }));
  started(watchKubeletCertificates({ cluster, inventory, runtime, ...(intervalsMs && { everyMs: intervalsMs.serving }) }));
  const stopRepairs = watchRepairs(runtime, ports, intervalsMs?.nodes);
  if (stopRepairs) started(stopRepairs);
  const stopScaler = await startScaler(runtime, ports, intervalsMs?.scaler);
  if (!stopScaler) return { cluster: shown.find };
  started(stopScaler);
  return { cluster: shown.find, capacity: async () => findInCapacity(await ports.capacity.fleet(), ports) };
}

/** Watches the power and the hardware of the machines, and their Talos. */
function startMachineWatchers(
  config: Config,
  { intervalsMs, ports, started, stopAfterWorker, watchesTalos, worker: { runtime } }: WatcherOptions,
): PowerWatcher {
  const machines = () => config.machines.filter(({ bmc, mains }) => bmc ?? mains).map((machine) => machine.name);
  const isMetered = (machine: string) => config.watts !== undefined || ports.policy.scale.has(ports.inventory.machine(machine).pool);
  const bmcs = new Map(config.machines.map(({ bmc, name }) => [name, bmc ?? {}]));
  const powerWatcher = watchPower({
    power: ports.power,
    mains: ports.mains,
    machines,
    isMetered,
    // Secrets are hidden in JSON, so a new password changes nothing.
    bmcOf: (machine) => hash("sha256", JSON.stringify(bmcs.get(machine))).slice(0, 8),
    runtime,
    ...(intervalsMs && { everyMs: intervalsMs.power }),
  });
  stopAfterWorker(powerWatcher);
  started(watchHardware({ power: ports.power, machines: config.machines.flatMap(({ bmc, name }) => (bmc ? name : [])), runtime }));
  started(watchAttested({ power: ports.power, runtime, ...(intervalsMs && { everyMs: intervalsMs.power }) }));
  if (watchesTalos) {
    const { configs, inventory, talos } = ports;
    const names = () => inventory.machines().map(({ name }) => name);
    stopAfterWorker(watchTalos({ talos, machines: names, runtime, configs, ...(intervalsMs && { everyMs: intervalsMs.talos }) }));
    started(watchPendingUpgrades(talos, runtime));
  }
  return powerWatcher;
}

/**
 * Ends the incidents of machines that are no longer in the inventory, because nothing could recover them. It waits until all workers know
 * the same machines: one that still knows the machine would open a new incident, for which the machine could be power-cycled again.
 */
function forgetRemoved(
  { clock, incidents, log, picture, store, worker }: Pick<RuntimeContext, "clock" | "incidents" | "log" | "picture" | "store" | "worker">,
  { inventory }: Pick<Ports, "inventory">,
): Stop {
  const round = async () => {
    for (const { value } of (await picture.records<Incident>("incidents")).values()) {
      if (value.state === "closed" || inventory.has(value.machine)) continue;
      if (!(await shareOf(worker(), store)).isAgreed) return;
      await incidents.close(value.machine, clock.now());
      log.note("info", `${value.machine} was lost, and is no longer in the inventory: its incident is closed`);
    }
  };
  // The next round tries again what the store did not accept.
  return startPolling(clock, () => round().catch(() => undefined), jittered(5 * 60_000));
}

/** Returns the same cluster, but its `watch` also passes every picture to `others`. This way the cluster is only watched once. */
const withObservers = (cluster: Cluster, ...others: readonly ((picture: Picture) => void)[]): Cluster => ({
  ...cluster,
  watch: (onChange) =>
    cluster.watch((picture) => {
      for (const saw of [...others, onChange]) saw(picture);
    }),
});
