import type { Check } from "#adapters/cli/mod.ts";
import type { Resolver } from "#adapters/dns/port.ts";
import { createInventory } from "#adapters/inventory/mod.ts";
import { type Inventory, isIn } from "#adapters/inventory/port.ts";
import type { ProbeAddress } from "#adapters/os/tls-probe.ts";
import { forEachConcurrently, LightsoutError, systemClock } from "#events";
import { packageFolder } from "../../package-folder.ts";
import type { Config } from "../../schema/schema.ts";
import type { Environment } from "../../schema/secret.ts";
import { noResolver } from "../../wire/endpoints.ts";
import { machinesOf, patienceOf } from "../../wire/machines.ts";
import { addressesOf, createOs } from "../../wire/os.ts";
import { createMains, createPowers } from "../../wire/powers.ts";
import { gateNames } from "../../wire/storage.ts";
import { checkAlive } from "./alive.ts";
import { checkAutoscaler } from "./autoscaler.ts";
import { checkBmc } from "./bmc.ts";
import { checkReceiver, type SubscriptionCheck, subscriptionCheck } from "./bmc-events.ts";
import type { BmcContext } from "./certificate.ts";
import { broken, type DoctorFinding, findings, ok, tryWithin } from "./check.ts";
import { type ClusterSeen, checkCluster } from "./cluster.ts";
import { checkConfig, readConfig } from "./configuration.ts";
import { checkDependencies } from "./dependencies.ts";
import { checkEtcd } from "./etcd.ts";
import { createHostCheck } from "./hypervisor.ts";
import { checkMains } from "./mains.ts";
import { checkMqtt } from "./mqtt.ts";
import type { StoreSeen } from "./nats.ts";
import { checkNatsTriggers } from "./nats-triggers.ts";
import { checkNetboot } from "./netboot.ts";
import { checkNode } from "./node.ts";
import { checkOpenRuns } from "./open-runs.ts";
import { checkNotifications } from "./people.ts";
import { checkNightwatch, checkScale, findSleepers } from "./scale.ts";
import { checkServer, findRunning, listenOf, readMayAct, readSleepers, servesSite } from "./server.ts";
import { checkSignOn } from "./sign-on.ts";
import { checkSnapshots } from "./snapshots.ts";
import { checkStorage } from "./storage.ts";
import { checkStore, pinnedIn } from "./store.ts";
import { checkTalos, openTalosFor, type TalosSeen } from "./talos.ts";
import { checkTalosHealth } from "./talos-health.ts";
import { checkTriggers } from "./triggers.ts";
import { checkUps } from "./ups.ts";

export interface DoctorOptions {
  readonly config: string;
  /** The names of the machines to check. Default: all. */
  readonly machines?: readonly string[];
  /** Checks only the machines of this pool, and in this rack. */
  readonly pool?: string;
  readonly rack?: string;
  readonly env: Environment;
  /** Listen address of the API that overrides the configured one. */
  readonly listen?: string | undefined;
  /** Where Talos answers, if not on its usual port. */
  readonly osAddress?: (machine: string) => ProbeAddress | undefined;
  /** Resolves names for the check of dependencies. Default: only IP addresses are compared. */
  readonly resolver?: Resolver;
  /** The timeout of each step of a check, in milliseconds. Default 30 000. */
  readonly withinMs?: number;
  readonly now?: () => number;
}

/** How many machines are checked at the same time. A silent BMC takes half a minute, and a hall may have a hundred of them. */
const atOnce = 64;
/** Matches no certificate. A VM may be read through the address of another, whose certificate has failed its check. */
const uncheckedPin = "0".repeat(64);

const host: readonly DoctorFinding[] = [
  ok("Node.js", `${process.versions.node}, at ${process.execPath}`),
  ok("Lightsout", `docs/, deploy/ and config/example.yaml are in ${packageFolder}`),
];

/**
 * Checks everything that a configuration names: the configuration itself, this host, the store, the cluster and every machine. Changes
 * nothing, and pins nothing. A check that fails or hangs becomes a finding and does not stop the others. It asks each BMC itself, and does
 * not use what a running Lightsout has seen: that says nothing about the passwords and certificates in this file.
 */
export async function doctor(options: DoctorOptions): Promise<readonly Check[]> {
  const { env, listen, resolver = noResolver(), withinMs = 30_000, now = () => systemClock.now() } = options;
  const of = (subject: string, found: readonly DoctorFinding[]): readonly Check[] => found.map((finding) => ({ subject, ...finding }));
  const read = readConfig(options.config, env);
  if ("checks" in read) return [...read.checks, ...of("this host", host)];
  const { config } = read;
  const inventory = createInventory({ site: config.site, machines: machinesOf(config), patience: patienceOf(config) });
  const machines = chooseMachines(config, inventory, options);
  const at = listenOf(config, listen);
  const running = await findRunning(config, at, env.LIGHTSOUT_TOKEN);

  const [about, server, store, cluster, netboot, snapshots] = await Promise.all([
    checkConfig(read, withinMs),
    findings("listener", withinMs, () => checkServer(config, at, { running, now })),
    storeOf(config, { running, withinMs, now }),
    checkCluster(config, { withinMs, now }),
    findings("listener", withinMs, () => checkNetboot(config, running)),
    findings("place", withinMs, (signal) => checkSnapshots(config, signal)),
  ]);
  const pinned = await pinnedIn(store, config, running, env);
  const storage = await findings("gates", withinMs, () => checkStorage(config, { inventory, nodes: cluster.nodes, pinned: store.pinned }));
  const runs = servesSite(running, config.site);
  const asleep = runs && Object.keys(config.scale).length > 0 ? await readSleepers(running, env.LIGHTSOUT_TOKEN) : undefined;
  const sleepers = findSleepers(config, cluster, asleep);
  const needed = { cluster, inventory, resolver, running: runs ? running : undefined, token: env.LIGHTSOUT_TOKEN };
  const events = subscriptionCheck(config, runs);
  const talos = await openTalosFor(config, cluster, { osAddress: options.osAddress, now: now() });
  try {
    const hosts: BmcContext["hosts"] = new Map();
    const ofMachines = await checkMachines(machines, {
      addressOf: options.osAddress ?? addressesOf(inventory, () => undefined),
      pinned,
      hosts,
      cluster,
      sleepers,
      events,
      talos: talos.talos,
      withinMs,
      now,
    });
    const checkHost = createHostCheck(inventory, hosts);
    return [
      ...of("configuration", about),
      ...of("this host", host),
      ...of("server", server),
      ...of("sign-on", await findings("provider", withinMs, (signal) => checkSignOn(config, signal))),
      ...of("store", store.findings),
      ...of("store", await findings("open runs", withinMs, () => checkOpenRuns(config, running, env.LIGHTSOUT_TOKEN))),
      ...of("cluster", cluster.findings),
      // The hosts of only some VMs would give a wrong forecast.
      ...of("cluster", cluster.forecast?.(machines.length < config.machines.length ? new Map() : hosts) ?? []),
      ...of("dependencies", await findings("addresses", withinMs, (signal) => checkDependencies(config, needed, signal))),
      ...of("storage", storage),
      ...of("autoscaler", await checkAutoscaler(config, now())),
      ...of("scale", [...checkScale(config, inventory), ...(await checkNightwatch(config, { host: at.host, runs }))]),
      ...of("alerts", await findings("rules", withinMs, (signal) => checkTriggers(config, signal))),
      ...of("talos", talos.findings),
      ...of("etcd", await checkEtcd(config, inventory, cluster, withinMs)),
      ...of("ups", await findings("reading", withinMs, (signal) => checkUps(config, signal))),
      ...of("people", await checkNotifications(config, withinMs, runs && (await readMayAct(running, env.LIGHTSOUT_TOKEN)))),
      ...of("nats", await findings("server", withinMs, () => checkNatsTriggers(config))),
      ...of("mqtt", await findings("broker", withinMs, (signal) => checkMqtt(config, signal))),
      ...of("BMC events", await findings("receiver", withinMs, () => checkReceiver(config, runs, now()))),
      ...of("netboot", netboot),
      ...of("snapshots", snapshots),
      ...ofMachines.flatMap(({ found, name }) => of(name, [...found, ...checkHost(inventory.machine(name))])),
    ];
  } finally {
    await talos.talos?.close();
  }
}

/** The fingerprints that were pinned on first use, from the store or from the Lightsout that has it open. */
export async function pinsOf(config: Config, env: Environment, withinMs: number): Promise<ReadonlyMap<string, string> | undefined> {
  const running = await findRunning(config, listenOf(config, env.LIGHTSOUT_LISTEN), env.LIGHTSOUT_TOKEN);
  return pinnedIn(await storeOf(config, { running, withinMs, now: () => systemClock.now() }), config, running, env);
}

function chooseMachines(config: Config, inventory: Inventory, { machines = [], pool, rack }: DoctorOptions): Config["machines"] {
  const named = new Set(machines.map((name) => inventory.machine(name).name));
  const chosen = config.machines.filter(isIn({ pool, rack })).filter(({ name }) => named.size === 0 || named.has(name));
  const groups = Object.entries({ pool, rack }).flatMap(([group, name]) => (name === undefined ? [] : `${group} ${name}`));
  if (chosen.length > 0 || groups.length === 0) return chosen;
  throw new LightsoutError("LO_UNKNOWN_MACHINE", `No ${named.size > 0 ? "named " : ""}machine is in ${groups.join(" and ")}`, {
    hint: "Compare the name with the configuration",
  });
}

async function storeOf(
  config: Config,
  { now, running, withinMs }: { running: Awaited<ReturnType<typeof findRunning>>; withinMs: number; now: () => number },
): Promise<StoreSeen> {
  const machines = [...config.machines.map(({ name }) => name), ...gateNames(config.storage)];
  const done = await tryWithin(withinMs, (signal) => checkStore(config, { site: config.site, machines, running, now, signal }));
  return "found" in done ? done.found : { findings: [broken("store", done.error)], pinned: undefined };
}

async function checkMachines(
  machines: Config["machines"],
  context: {
    pinned: ReadonlyMap<string, string> | undefined;
    hosts: BmcContext["hosts"];
    cluster: ClusterSeen;
    addressOf: NonNullable<DoctorOptions["osAddress"]>;
    sleepers: ReadonlyMap<string, DoctorFinding>;
    events: SubscriptionCheck;
    talos: TalosSeen["talos"];
    withinMs: number;
    now: () => number;
  },
): Promise<readonly { readonly name: string; readonly found: readonly DoctorFinding[] }[]> {
  const { cluster, now, pinned, talos, withinMs } = context;
  const seen = new Map<string, string>();
  // Only send the password to a BMC that shows the certificate that was just checked. Nothing is stored.
  const pins = { get: (machine: string) => seen.get(machine) ?? uncheckedPin, set: () => undefined };
  const powers = createPowers({ machines, clock: systemClock, pins, os: createOs(context.addressOf, systemClock) });
  const mains = createMains({ machines, clock: systemClock });
  const states: BmcContext["states"] = new Map();
  const bmcs = {
    powers,
    pinned,
    states,
    hosts: context.hosts,
    serials: new Map<string, readonly string[]>(),
    saw: (machine: string, fingerprint: string) => void seen.set(machine, fingerprint),
    now,
    withinMs,
  };
  const nodes = cluster.nodes && new Map(cluster.nodes.map((node) => [node.name, node]));
  const results: { name: string; found: readonly DoctorFinding[] }[] = [];
  const check = async ([index, machine]: readonly [number, Config["machines"][number]]) => {
    const sleeps = context.sleepers.get(machine.name);
    const ofBmc = checkBmc(machine, bmcs, context.events).catch((error: unknown) => [broken("BMC", error)]);
    const serials = ofBmc.then(() => bmcs.serials.get(machine.name) ?? []);
    const [bmc, os, alive] = await Promise.all([
      ofBmc,
      talos && !sleeps && !machine.hypervisor ? checkTalos(machine, talos, withinMs, serials) : [],
      checkAlive(machine, !cluster.absent && !machine.hypervisor),
    ]);
    const answers = os.length > 0 && os.every(({ result }) => result === "ok");
    const health = talos && answers ? await checkTalosHealth(machine, talos, withinMs) : [];
    const outlets = await checkMains(machine, mains.outlets(machine.name), states.get(machine.name), withinMs);
    results[index] = {
      name: machine.name,
      found: [
        ...bmc,
        ...outlets,
        ...(sleeps ? [sleeps] : checkNode(machine, machine.hypervisor ? undefined : nodes, cluster.now)),
        ...os,
        ...health,
        ...alive,
      ],
    };
  };
  try {
    await forEachConcurrently([...machines.entries()], atOnce, check);
    return results;
  } finally {
    await powers.close();
  }
}
