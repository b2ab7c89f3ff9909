import { createRequire } from "node:module";
import { createKubeconfigFile } from "#adapters/cluster/kubeconfig-file.ts";
import { createCni } from "#adapters/cni/mod.ts";
import { checkOpen, createApp, createListeners, type Listeners } from "#adapters/http/mod.ts";
import { createInventory } from "#adapters/inventory/mod.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import { createMachineConfigs } from "#adapters/machineconfig/mod.ts";
import { publishBootRefused } from "#adapters/netboot/mod.ts";
import { createTestMessages } from "#adapters/notify/test-messages.ts";
import type { MachineRow } from "#adapters/operator/port.ts";
import type { ProbeAddress } from "#adapters/os/tls-probe.ts";
import { type Clock, type EventStore, type RuntimeLog, type Stop, systemClock, type Worker } from "#events";
import type { Ports } from "#functions/define.ts";
import { createOperatorApi } from "#functions/operator/operator.ts";
import { openCertificate } from "./api-certificate.ts";
import type { RefusedConfig } from "./attention.ts";
import { checkAttestation } from "./attested.ts";
import { openCluster } from "./cluster.ts";
import { createDeclared } from "./declared.ts";
import { writableByOthers } from "./file-access.ts";
import { limited, loadFunctions } from "./functions.ts";
import { ingressName, openNatsIngress } from "./ingress.ts";
import { declarationsOf, machinesOf, patienceOf } from "./machines.ts";
import { openNetboot } from "./netboot.ts";
import { serveNightwatch } from "./nightwatch.ts";
import { addressesOf, createOs, openTalos } from "./os.ts";
import { openChats, tellPeople } from "./people.ts";
import { createPins } from "./pins.ts";
import { stormLimits } from "./policy.ts";
import { createPowers, earlyLogin } from "./powers.ts";
import type { Config } from "./schema.ts";
import { createSiteWorker } from "./site-worker.ts";
import { openSnapshots } from "./snapshots.ts";
import { openStorage } from "./storage.ts";
import { openStore } from "./stores.ts";
import { createTokenUses, tokenRows } from "./token-uses.ts";
import { openSupplies } from "./ups.ts";
import { startWatchers } from "./watchers.ts";

const { version } = createRequire(import.meta.url)("../package.json") as { version: string };

export interface Lightsout {
  readonly worker: Worker;
  readonly store: EventStore;
  readonly inventory: Inventory;
  readonly ports: Ports;
  /** The current state of all machines. Asks their BMCs. */
  machines(): Promise<readonly MachineRow[]>;
  /** Where the HTTP API listens. */
  readonly url: string;
  /** Fingerprint of the API's certificate, if Lightsout made it itself. */
  readonly fingerprint?: string;
  /** URL at which machines reach the boot server. Absent if none is configured. */
  readonly bootUrl?: string;
  /** Stops gracefully: running acts finish, and all other work is released for other workers. */
  close(): Promise<void>;
}

/** Resources that stay open when the configuration is replaced. */
export interface SharedResources {
  readonly store: EventStore;
  readonly listeners: Listeners;
  /** Why the newest configuration cannot be used. `undefined` if it is in use. */
  refused(): RefusedConfig | undefined;
}

export interface ComposeOptions {
  readonly log: RuntimeLog;
  /** The runtime's clock. Default: the system clock. The lab uses a faster one. */
  readonly clock?: Clock;
  /** Where a machine's kubelet and Talos answer, if not on their usual ports. */
  readonly osAddress?: (machine: string) => ProbeAddress | undefined;
  readonly kubeconfigText?: string;
  readonly talosconfigText?: string;
  /** Whether trust `auto` requires a passed drill. Default false, so that the lab can act from the start. */
  readonly drills?: boolean;
  /** Listen address that overrides the configured one. */
  readonly listen?: string | undefined;
  /** Default: a store and listeners of its own. */
  readonly shared?: SharedResources;
}

/** Creates and connects all parts for one configuration. This is the only place that knows every part. */
export async function compose(config: Config, options: ComposeOptions): Promise<Lightsout> {
  const { log, clock = systemClock } = options;
  const { site } = config;
  const inventory = createInventory({ site, machines: machinesOf(config), patience: patienceOf(config) });
  const functions = limited(await loadFunctions(config.functions), config);
  const configs = createMachineConfigs(declarationsOf(config), { writers: writableByOthers });
  const stops: Stop[] = [];
  const started = (stop: Stop) => void stops.unshift(stop);
  const opened = <T extends { close(): Promise<void> }>(part: T): T => {
    started(() => part.close());
    return part;
  };
  try {
    const store = options.shared?.store ?? opened(await openStore(config.store, site, systemClock, log));
    const listeners = options.shared?.listeners ?? createListeners();
    const cluster = opened(openCluster(config, { inventory, log, text: options.kubeconfigText }));
    const addressOf = options.osAddress ?? addressesOf(inventory, cluster.addressOf);
    const os = createOs(addressOf, clock);
    const powers = opened(createPowers({ machines: config.machines, clock: systemClock, pins: createPins(store) }));
    const kubeconfig = createKubeconfigFile(config.cluster?.kubeconfig);
    const netboot = openNetboot(config, { store, clock, inventory, configs, listeners, log });
    const drills = options.drills ?? false;
    const { worker, ports, guardsOver, stopped } = createSiteWorker(config, {
      ...{ store, clock, log, inventory, functions, drills, prepare: earlyLogin(powers) },
      world: {
        configs,
        power: powers,
        supplies: await openSupplies(config),
        cluster: cluster.cluster,
        scheduling: cluster.scheduling,
        os,
        talos: opened(openTalos(config, { inventory, addressOf, text: options.talosconfigText })),
        netboot: netboot.port,
        snapshots: await openSnapshots(config, clock),
        storage: openStorage(config, cluster, inventory, createPins(store)),
        kubeconfig,
        cni: createCni({ by: config.cni, apply: (text, signal) => cluster.cluster.apply(text, signal), kubeconfig: kubeconfig.where }),
      },
    });
    const { arms } = netboot;
    const refused = options.shared?.refused ?? (() => undefined);
    const tokenUses = opened(createTokenUses(store, systemClock, log));
    const chats = await openChats(config);
    const operator = createOperatorApi({
      ...{ version, ingress: ingressName("http"), worker, ports, arms, guardsOver, drills },
      ...createDeclared({ config, ports, arms, refused }),
      stopFile: stopped,
      testMessages: createTestMessages(site, chats),
      clusterHealth: cluster.health,
      limits: stormLimits(config),
      pinOf: async (machine, from) => createPins(from).get(machine),
      tokens: () => tokenRows(config.http.tokens, tokenUses),
      attested: (machine) => checkAttestation(machine, { power: ports.power, settings: worker.runtime.settings, clock }),
    });
    const app = createApp(operator, { tokens: config.http.tokens, log, onUse: tokenUses.note, now: () => clock.now() });
    const listen = options.listen ?? config.http.listen;
    const certificate = await openCertificate(config.http.tls, { host: checkOpen(app, listen).host, clock: systemClock, log });
    const http = opened(await listeners.serve("api", app, listen, certificate?.pair));
    if (certificate) started(certificate.follow((pair) => http.renew(pair)));
    if (config.nightwatch) started(await serveNightwatch(config.nightwatch, { operator, listeners, certificate, log }));
    const boot = await netboot.listen((request) => void publishBootRefused(worker.runtime, request));
    if (boot) opened(boot);
    await worker.start();
    const stopWorker = () => worker.stop();
    started(stopWorker);
    if (config.store.kind === "nats") started(await openNatsIngress(config.store, site, worker, log));
    const watchesTalos = (options.talosconfigText ?? config.talos?.talosconfig) !== undefined;
    const stopAfterWorker = (stop: Stop) => void stops.splice(stops.indexOf(stopWorker) + 1, 0, stop);
    const notifier = tellPeople(config, { runtime: worker.runtime, operator, chats, inventory });
    stopAfterWorker(notifier.stop);
    await startWatchers(config, {
      worker,
      ports,
      arms,
      watchesCluster: cluster.configured,
      watchesTalos,
      refused,
      started,
      stopAfterWorker,
      sources: { notify: notifier.troubles },
    });
    if (config.autoscaler) {
      const { serveAutoscaler } = await import("./autoscaler.ts");
      await serveAutoscaler(config.autoscaler, { runtime: worker.runtime, ports, operator, listeners, started });
    }
    const close = () => closeAll(stops, log);
    return {
      worker,
      store,
      inventory,
      ports,
      machines: async () => (await operator.machines({ live: true })).machines,
      url: http.url,
      ...(certificate?.fingerprint !== undefined && { fingerprint: certificate.fingerprint }),
      ...(boot && { bootUrl: boot.url }),
      close,
    };
  } catch (error) {
    await closeAll(stops, log);
    throw error;
  }
}

async function closeAll(stops: readonly Stop[], log: RuntimeLog): Promise<void> {
  for (const stop of stops) await stop().catch((error) => log.note("warn", `while stopping: ${String(error)}`));
}
