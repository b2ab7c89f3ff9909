import { Code, ConnectError } from "@connectrpc/connect";
import { type Clock, compareIdentity, DeviceError, type Identity, LightsoutError, readAll, withSerials } from "#events";
import type { Talos } from "../port.ts";
import { bootstrap, reboot, reset, restartService, rollback, shutdown } from "./acts.ts";
import { readBootErrors } from "./boot-errors.ts";
import { type Client, createClient } from "./client.ts";
import { applyConfiguration, diffConfiguration, dryRun, judgeConfiguration, readConfiguration, readStoredConfiguration } from "./config.ts";
import { readLinks, readLocalDisks, readRdmaPorts } from "./devices.ts";
import { createEtcd } from "./etcd.ts";
import { readEvents } from "./events.ts";
import {
  readBootId,
  readBootMarker,
  readExtensions,
  readMembers,
  readNode,
  readSchematic,
  readStatus,
  readSystem,
  readUpgradePending,
  readUptimeMs,
} from "./facts.ts";
import { MachineService } from "./gen/machine_pb.ts";
import type { TalosAddress } from "./handshake.ts";
import { isNvidiaGpu, readDisks, readGpus, readMacs, readPciDevices, readVolumes } from "./hardware.ts";
import { readUnappliedSettings } from "./kernel-settings.ts";
import { unpackKubeconfig } from "./kubeconfig.ts";
import { readClusterEndpoint, readReachesApi } from "./kubeprism.ts";
import { readLastUpgrade } from "./last-upgrade.ts";
import { bytesOf, readContainerLog, readDmesg } from "./logs.ts";
import { createMaintenance } from "./maintenance.ts";
import { readOrigin } from "./origin.ts";
import { askPresence, verifyMaintenance, verifyOurs } from "./presence.ts";
import { readPreviousKernelLog } from "./previous-boot.ts";
import { pullImage } from "./pull.ts";
import { followSequence } from "./sequence.ts";
import { readServices } from "./services.ts";
import { createSession } from "./session.ts";
import { readStaticPods } from "./static-pods.ts";
import type { Talosconfig } from "./talosconfig.ts";
import { readUnfinishedInstall } from "./unfinished-install.ts";
import { upgrade } from "./upgrade.ts";
import { readVersion } from "./versions.ts";

/** Milliseconds. */
export interface TalosTimeouts {
  /** For connection and handshake together, and for the response to a ping. @default 5000 */
  readonly connect: number;
  /** For one call with its response. @default 10000 */
  readonly call: number;
  /** For the first answer of etcd. Talos never answers a call about an etcd that does not run. @default 5000 */
  readonly etcd: number;
  /** For calls that move data or run an installer: pull, upgrade, snapshot, leave. @default 900000 */
  readonly long: number;
}

export interface MachineOptions {
  readonly machine: string;
  readonly address: TalosAddress;
  readonly credentials: () => Talosconfig;
  readonly expected: () => Identity;
  /** Every serial of the expected machine. */
  readonly serials: () => Promise<readonly string[]>;
  /** Fingerprint of the maintenance service's key, if it is known from the machine's console. */
  readonly fingerprint: () => string | undefined;
  readonly clock: Clock;
  readonly timeouts: TalosTimeouts;
}

/** Creates the API client of one machine, and a function that closes its connections. */
export function createMachine(options: MachineOptions): { readonly talos: Talos; close(): void } {
  const { machine, address, clock, timeouts } = options;
  /** TLS options to check the machine's certificate. They work even if our own certificate has expired. */
  const trust = () => {
    const { ca, cert, key } = options.credentials();
    return { ca, cert, key };
  };
  const tls = () => {
    checkValidity(options.credentials(), clock.now());
    return trust();
  };
  const common = { address, clock, timeoutMs: timeouts.connect };
  const ours = createSession({ ...common, tls, verify: verifyOurs });
  const unconfigured = createSession({
    ...common,
    tls: () => ({}),
    verify: (handshake) => verifyMaintenance(handshake, options.fingerprint()),
  });
  const system: typeof readSystem = async (ask, signal) => {
    const found = await readSystem(ask, signal);
    const { serial } = options.expected();
    if (compareIdentity({ serial }, found).differs === undefined) return found;
    return withSerials(found, await options.serials());
  };
  const clientOver = (session: typeof ours) =>
    createClient({
      machine,
      session,
      clock,
      timeoutMs: timeouts.call,
      check: async (ask, signal) => checkIdentity(machine, options.expected(), await system(ask, signal)),
    });
  const client = clientOver(ours);
  const { ask } = client;
  // A worker that has taken the address of a control plane has a valid certificate too, and must not get the cluster's keys.
  const identified = async (signal: AbortSignal | undefined) => {
    checkIdentity(machine, options.expected(), await system(ask, signal));
    return client;
  };

  const talos: Talos = {
    machine,
    presence: async (signal) => await askPresence(address, trust(), { clock, timeoutMs: timeouts.connect, signal }),
    version: (signal) => readVersion(ask, machine, signal),
    bootId: (signal) => readBootId(ask, machine, signal),
    bootMarker: (signal) => readBootMarker(ask, signal),
    uptimeMs: (signal) => readUptimeMs(ask, machine, signal),
    schematic: (signal) => readSchematic(ask, machine, signal),
    extensions: (signal) => readExtensions(ask, signal),
    origin: (signal) => readOrigin(client, signal),
    status: (signal) => readStatus(ask, signal),
    services: (signal) => readServices(ask, clock, signal),
    staticPods: (signal) => readStaticPods(ask, signal),
    reachesApi: (signal) => readReachesApi(ask, signal),
    clusterEndpoint: (signal) => readClusterEndpoint(ask, signal),
    containerLog: (id, signal) => readContainerLog(ask, id, signal),
    bootErrors: (signal) => readBootErrors(client, signal),
    unappliedSettings: (signal) => readUnappliedSettings(client, signal),
    unfinishedInstall: (signal) => readUnfinishedInstall(client, signal),
    lastUpgrade: (signal) => readLastUpgrade(client, signal),
    upgradePending: (signal) => readUpgradePending(ask, signal),
    system: (signal) => system(ask, signal),
    disks: (signal) => readDisks(ask, signal),
    localDisks: (signal) => readLocalDisks(ask, signal),
    links: (signal) => readLinks(ask, signal),
    rdmaPorts: (signal) => readRdmaPorts(ask, signal),
    volumes: (signal) => readVolumes(ask, signal),
    macs: (signal) => readMacs(ask, signal),
    pciDevices: (signal) => readPciDevices(ask, signal),
    nvidiaGpus: async (signal) => (await readPciDevices(ask, signal)).filter(isNvidiaGpu).length,
    gpus: (signal) => readGpus(ask, machine, signal),
    node: (signal) => readNode(ask, signal),
    members: (signal) => readMembers(ask, signal),
    events: (which = {}, signal) => readEvents(client, which, signal),
    follow: (actor, signal) => followSequence(readEvents(client, { actor, from: "all" }, signal), signal),
    dmesg: (which = {}, signal) => readDmesg(client, which, signal),
    previousKernelLog: (signal) => readPreviousKernelLog(ask, signal),
    restartService: (permit, id) => restartService(client, permit, id),
    reboot: (permit, mode) => reboot(client, permit, mode),
    shutdown: (permit, { force = false } = {}) => shutdown(client, permit, force),
    reset: (permit, what) => reset(client, permit, what),
    configuration: (signal) => readConfiguration(client, signal),
    diffConfiguration: (config, mode, signal) => diffConfiguration(client, config, mode, signal),
    storedConfiguration: (signal) => readStoredConfiguration(client, signal),
    judgeConfiguration: async (config, signal) => judgeConfiguration(await identified(signal), config, clock, signal),
    dryRun: async (config, signal) => dryRun(await identified(signal), config, clock, signal),
    applyConfiguration: (permit, config, how) => applyConfiguration(client, permit, config, how),
    bootstrap: (permit, { recover = false } = {}) => bootstrap(client, permit, recover),
    kubeconfig: (signal) => readKubeconfig(client, signal),
    etcd: createEtcd(client, timeouts.etcd, timeouts.long),
    pullImage: (image, signal, into = "system") => pullImage(client, clock, { image, into, timeoutMs: timeouts.long }, signal),
    upgrade: (permit, image, how = {}) => upgrade(client, permit, image, how, timeouts.long),
    rollback: (permit) => rollback(client, permit),
    maintenance: createMaintenance(clientOver(unconfigured), system),
  };
  return {
    talos,
    close() {
      ours.close();
      unconfigured.close();
    },
  };
}

/** Checks our certificate's validity before the request, because the machine may close the connection without giving a reason. */
function checkValidity({ context, validFrom, expiresAt }: Talosconfig, now: number): void {
  const date = (at: number) => new Date(at).toISOString();
  const why = now >= expiresAt ? `expired on ${date(expiresAt)}` : now < validFrom ? `is not valid before ${date(validFrom)}` : undefined;
  if (why === undefined) return;
  throw new LightsoutError("LO_CONFIG", `the certificate in the talosconfig (context ${context}) ${why}`, {
    hint: "Check the clock of this host. A new talosconfig needs the cluster's secrets: talosctl gen config --with-secrets --output-types talosconfig",
  });
}

/** Largest kubeconfig archive that is read, in bytes. */
const maxArchiveBytes = 1024 * 1024;

async function readKubeconfig(client: Client, signal: AbortSignal | undefined): Promise<string> {
  return await client.ask(MachineService, { operation: "kubeconfig", signal }, async (calls, options) => {
    const found = unpackKubeconfig(await readAll(maxArchiveBytes, bytesOf(calls.kubeconfig({}, options))));
    if (found === undefined) throw new ConnectError("it is not an archive with a kubeconfig", Code.Internal);
    return found;
  });
}

/** Throws `LO_TALOS_IDENTITY` if the machine that answers reports another uuid or serial than the inventory. */
function checkIdentity(machine: string, inventory: Identity, reported: Identity): void {
  const { differs } = compareIdentity(inventory, reported);
  if (differs === undefined) return;
  throw new DeviceError(
    "LO_TALOS_IDENTITY",
    { target: machine, operation: "identity", effect: "none" },
    `the machine at this address has ${differs}`,
    { hint: "Check the address, uuid and serial of this machine in lightsout.yaml: another machine may have the address now" },
  );
}
