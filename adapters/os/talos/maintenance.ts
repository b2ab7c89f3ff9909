import { UnsupportedError } from "#events";
import type { TalosMaintenance, TalosVersion } from "../port.ts";
import type { Ask, Client } from "./client.ts";
import { diffConfiguration, sendConfiguration } from "./config.ts";
import { readStatus, type readSystem } from "./facts.ts";
import { ApplyConfigurationRequest_Mode as Mode } from "./gen/machine_pb.ts";
import { readDisks, readPciDevices } from "./hardware.ts";
import { getResource } from "./resources.ts";
import { text } from "./spec.ts";
import { isTag, readVersion } from "./versions.ts";

/** The calls that every version allows without authentication on a machine that has no configuration. */
export function createMaintenance(client: Client, system: typeof readSystem): TalosMaintenance {
  const { ask, machine } = client;
  return {
    version: (signal) => readMaintenanceVersion(ask, machine, signal),
    system: (signal) => system(ask, signal),
    disks: (signal) => readDisks(ask, signal),
    pciDevices: (signal) => readPciDevices(ask, signal),
    status: (signal) => readStatus(ask, signal),
    diffConfiguration: (config, signal) => diffConfiguration(client, config, "auto", signal),
    // AUTO is the only mode that all versions accept here.
    applyConfiguration: async (permit, config) => await sendConfiguration(client.admit(permit, "configure"), config, Mode.AUTO),
  };
}

/** In maintenance the version call works from 1.13 on, and the version resource from 1.10 on. Older versions have neither. */
async function readMaintenanceVersion(ask: Ask, machine: string, signal: AbortSignal | undefined): Promise<TalosVersion | undefined> {
  try {
    return await readVersion(ask, machine, signal);
  } catch (error) {
    if (!(error instanceof UnsupportedError)) throw error;
  }
  const kind = { namespace: "runtime", type: "Versions.runtime.talos.dev", id: "version" };
  const tag = text((await readUnlessUnknown(() => getResource(ask, kind, { operation: "version", signal })))?.version);
  return tag && isTag(tag) ? { tag } : undefined;
}

/** Talos refuses a resource type that its version does not have with the same error as a secret resource. */
async function readUnlessUnknown<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "LO_TALOS_AUTH") return undefined;
    throw error;
  }
}
