import type { Machine } from "#adapters/inventory/mod.ts";
import { type Declaration, emptySchematic } from "#adapters/machineconfig/mod.ts";
import { drivers } from "#adapters/power/drivers.ts";
import { outletFacts } from "#adapters/power/mains/drivers.ts";
import { type Duration, factoryInstallerIn, present, publicFactory } from "#events";
import type { Config, MachineConfig } from "../schema/schema.ts";

/** The configured machines as the inventory needs them, without credentials. */
export function machinesOf(config: Config): Machine[] {
  return config.machines.map(({ patience: _, talos: __, written: ___, bmc, mains, ...machine }) => ({
    ...machine,
    ...(mains && { mains: mains.map(outletFacts) }),
    ...(bmc && {
      bmc: { kind: bmc.kind, address: bmc.address, can: drivers[bmc.kind].can, ...(bmc.port !== undefined && { port: bmc.port }) },
    }),
  }));
}

/** How long each configured machine may take to come back by itself, for `createInventory`. */
export function patienceOf(config: Config): (machine: Machine) => Duration {
  const known = new Map(config.machines.map(({ name, patience }) => [name, patience]));
  return ({ name }) => known.get(name) ?? config.patience;
}

/** Returns the declaration of each configured machine, for `createMachineConfigs`. */
export function declarationsOf(config: Config): (machine: string) => Declaration | undefined {
  const known = new Map(config.machines.map((machine) => [machine.name, declarationOf(machine)]));
  return (machine) => known.get(machine);
}

/** The folder of each followed machine, for `createFollowed`. */
export const followedFolders = (config: Config): ReadonlyMap<string, string> =>
  new Map(config.machines.flatMap(({ name, talos }) => (talos?.copies === undefined ? [] : [[name, talos.copies]])));

function declarationOf({ node, role, talos }: MachineConfig): Declaration | undefined {
  if (!talos) return undefined;
  const { arch, diskBoot: _, netboot: __, namedDefaults = [], schematic, ...rest } = talos;
  const { installer, platform, registry, secureBoot } = rest;
  return {
    ...rest,
    role,
    // Talos names the Node after the host.
    hostname: node,
    schematic: schematic?.id ?? factoryInstallerIn(installer)?.schematic ?? emptySchematic,
    ...present({ extensions: schematic?.extensions, kernelArgs: schematic?.kernelArgs }),
    stated: present({
      schematic: schematic?.id,
      extensions: schematic?.extensions,
      installer,
      platform,
      arch: arch !== "amd64" || namedDefaults.includes("arch") ? arch : undefined,
      registry: registry !== publicFactory || namedDefaults.includes("registry") ? registry : undefined,
      secureBoot: secureBoot || namedDefaults.includes("secureBoot") ? secureBoot : undefined,
    }),
  };
}
