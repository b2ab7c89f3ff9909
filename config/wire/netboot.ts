import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Listeners } from "#adapters/http/mod.ts";
import { allMachines, type Inventory } from "#adapters/inventory/port.ts";
import type { MachineConfigs } from "#adapters/machineconfig/port.ts";
import {
  type BootDeclaration,
  type BootServer,
  createArms,
  createAssets,
  createClientCheck,
  createNetboot,
  createPreparation,
  createUnknownMachines,
  imageOf,
  type NetbootNotice,
  type RefusedBoot,
  type UnknownMachines,
} from "#adapters/netboot/mod.ts";
import type { Arms, Netboot } from "#adapters/netboot/port.ts";
import { createDownloads, type Downloads } from "#adapters/power/firmware/downloads.ts";
import { isLoopback } from "#adapters/url-host.ts";
import { type Clock, type EventStore, explain, LightsoutError, type RuntimeLog, systemClock } from "#events";
import type { Config } from "../schema/schema.ts";
import type { SerialsOf } from "./serials.ts";

/** Called when a request to boot as an armed machine was refused. */
type OnRefused = (refused: RefusedBoot) => void;

/** Netboot for one configuration: the port for functions, and the boot server. */
export interface OpenNetboot {
  readonly port: Netboot;
  /** Absent if no boot server is configured. */
  readonly arms?: Arms;
  /** Firmware images for BMCs, on the same listener. Absent like `arms`. */
  readonly downloads?: Downloads;
  readonly unknown?: UnknownMachines;
  /** Starts the boot server and returns its URL. Returns `undefined` if none is configured. Throws `LO_NETBOOT_URL`. */
  listen(onRefused: OnRefused): Promise<{ readonly url: string; close(): Promise<void> } | undefined>;
}

/** Creates the boot server of a configuration. It serves nobody before `listen` is called. */
export function openNetboot(
  config: Config,
  options: {
    store: EventStore;
    clock: Clock;
    inventory: Inventory;
    serialsOf?: SerialsOf;
    configs: Pick<MachineConfigs, "declared">;
    listeners: Listeners;
    log: Pick<RuntimeLog, "note">;
  },
): OpenNetboot {
  const { clock, configs, inventory, listeners, log, serialsOf, store } = options;
  const { netboot } = config;
  if (!netboot) return { port: noNetboot, listen: async () => undefined };
  const talos = new Map(config.machines.map((machine) => [machine.name, machine.talos]));
  const arms = createArms({ kv: store.kv, clock });
  const withHypervisors = allMachines(inventory);
  const unknown = createUnknownMachines({ kv: store.kv, clock, machines: () => withHypervisors, serialsOf });
  const { dnsmasq, programs, source } = netboot;
  const leases = dnsmasq?.mode === "dhcp" ? dnsmasq.leaseFile : undefined;
  const assets = createAssets({
    folder: netboot.assets,
    ...(source !== undefined && { source: { url: source, checksums: netboot.checksums } }),
  });
  let url = netboot.url;
  const reached = () => {
    if (url !== undefined) return url;
    throw new LightsoutError("LO_NETBOOT", "The boot server is not ready yet", { hint: "Try again when Lightsout has started" });
  };
  const downloads = createDownloads({ kv: store.kv, clock: systemClock, url: reached });
  const declared = (machine: string): BootDeclaration => ({
    ...configs.declared(machine),
    arch: talos.get(machine)?.arch ?? "amd64",
    secureBoot: talos.get(machine)?.secureBoot ?? false,
  });
  const by = (machine: string) => talos.get(machine)?.netboot ?? "pxe";
  const port = createPreparation({
    arms,
    assets,
    url: reached,
    declared,
    by,
    isInDhcp: netboot.httpBootInDhcp ?? dnsmasq?.mode === "dhcp",
    hasProgram: (name) => programs !== undefined && existsSync(join(programs, name)),
  });
  const byMedia = config.machines.flatMap(({ name }) => (by(name) === "media" ? [name] : []));
  const boots = (machine: string, image: string): boolean => {
    try {
      return imageOf(declared(machine)) === image;
    } catch {
      // The machine has no declaration, so it boots no image.
      return false;
    }
  };
  const serverAt = (at: string, onRefused: OnRefused): BootServer =>
    createNetboot({
      url: at,
      machines: inventory.machines,
      ...(serialsOf && { serialsOf }),
      arms,
      assets,
      isImage: (path) => byMedia.some((machine) => boots(machine, path)),
      // On loopback, all clients are on this host, as the lab's machines are, so their addresses do not identify them.
      ...(!isLoopback(netboot.listen.host) && { check: createClientCheck(leases === undefined ? {} : { leases }) }),
      diskBoot: (machine) => talos.get(machine)?.diskBoot ?? "auto",
      ...(programs !== undefined && { programs }),
      onUnknown(seen, address) {
        unknown.record(seen, address).then(
          (isNew) =>
            isNew && log.note("info", `netboot: an unknown machine (${address}) was told to boot from its disk. See: lightsout arms`),
          (error: unknown) => log.note("error", `netboot: an unknown machine (${address}) could not be recorded: ${explain(error)}`),
        );
      },
      onNotice(notice) {
        logNotice(notice, log);
        const { detail: why, machine, peer: address, run, what } = notice;
        if (what === "refused" && machine !== undefined && run !== undefined) onRefused({ machine, run, address, why });
      },
      log,
    });

  return {
    port,
    arms,
    downloads,
    unknown,
    async listen(onRefused) {
      let server: BootServer | undefined = url === undefined ? undefined : serverAt(url, onRefused);
      const early = () => new Response("Try again\n", { status: 503, headers: { "retry-after": "1" } });
      const served = await listeners.serve(
        "netboot.listen",
        // Machines have no API token. The boot server sends no secrets.
        {
          fetch: (request, env) => downloads.serve(request, env) ?? server?.fetch(request, env) ?? early(),
          guarded: true,
          endStreams: () => undefined,
        },
        netboot.listen,
      );
      url ??= served.url;
      server ??= serverAt(url, onRefused);
      return { url, close: () => served.close() };
    },
  };
}

/** Logs the notices that matter to people. A machine that boots from its disk is not news, and the arms record the rest as evidence. */
function logNotice({ detail, machine = "a machine", peer, what }: NetbootNotice, log: Pick<RuntimeLog, "note">): void {
  if (what === "asset-missing")
    log.note("error", `netboot: ${machine} (${peer}) cannot boot from the network, because a file is missing: ${detail}`);
  if (what === "refused")
    log.note("warn", `netboot: ${peer} asked to boot as ${machine}, which has network boot enabled, and was refused: ${detail}`);
  if (what === "talos-started") log.note("info", `netboot: ${machine} runs Talos in memory (${peer}) and ${detail}`);
  if (what === "script-armed") log.note("info", `netboot: ${machine} (${peer}) boots from the network ${detail}`);
}

const none = (machine: string): never => {
  throw new LightsoutError("LO_NOT_CONFIGURED", `${machine} cannot boot from the network: no boot server is configured`, {
    hint: "Configure netboot in lightsout.yaml",
  });
};

/** Used if no boot server is configured: no machine is armed, and trying to arm one fails. */
const noNetboot: Netboot = {
  arms: {
    arm: async (machine) => none(machine),
    of: async () => undefined,
    consume: async () => false,
    disarm: async () => undefined,
  },
  prepare: async (machine) => none(machine),
  way: none,
};
