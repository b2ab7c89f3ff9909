import { isAbsolute, join } from "node:path";
import type { ImportedCluster, ImportedMachine } from "#adapters/machineconfig/mod.ts";
import { factoryInstaller, present, publicFactory, versionPlaceholder } from "#plain";

/** A part of `lightsout.yaml`, ready to be written. */
interface Section {
  readonly talos: Readonly<Record<string, string>>;
  readonly machines: Readonly<Record<string, object>>;
}

/**
 * Converts talhelper's machines into a section of `lightsout.yaml`. Each machine's base configuration is the file that `talhelper
 * genconfig` writes for it, because that contains its patches, modules and secrets.
 *
 * @param folder the folder of `talconfig.yaml`, relative to the folder of `lightsout.yaml`
 */
export function talhelperSection(cluster: ImportedCluster, folder: string): { section: Section; notes: readonly string[] } {
  const { clusterName, kubernetesVersion, machines, talosVersion } = cluster;
  const at = (file: string) => `${isAbsolute(folder) ? "" : "./"}${join(folder, file)}`;
  const withoutDisk = machines.filter(({ disk }) => !disk).map(({ name }) => name);
  const notes = [
    ...cluster.notes,
    `Run talhelper genconfig again after each change: machines are installed from ${at("clusterconfig")}`,
    ...(withoutDisk.length > 0
      ? [`${withoutDisk.join(", ")}: set talos.disk to the serial or wwid of its disk (talosctl get disks -o yaml)`]
      : []),
    "talhelper does not store bmc, uuid or serial, and often lacks macs. Add this section to lightsout.yaml, then run: lightsout init --add",
  ];
  const [first, ...others] = new Set(machines.flatMap(({ registry }) => registry ?? []));
  const registry = others.length === 0 ? (first ?? publicFactory) : publicFactory;
  const talos = present({
    talosconfig: at("clusterconfig/talosconfig"),
    context: clusterName,
    version: talosVersion,
    kubernetes: kubernetesVersion,
    registry: registry === publicFactory ? undefined : registry,
  });
  const entries = machines.map((machine) => [machine.name, entryOf(machine, registry, at)]);
  return { section: { talos, machines: Object.fromEntries(entries) }, notes };
}

function entryOf(machine: ImportedMachine, siteRegistry: string, at: (file: string) => string): object {
  const { address, arch, disk, file, labels, macs, node, platform, role, secureBoot, taints } = machine;
  const talos = present({
    config: file && at(file),
    ...imageOf(machine, siteRegistry),
    platform,
    secureBoot,
    arch,
    disk,
    labels: unlessEmpty(labels),
    taints: unlessEmpty(taints),
  });
  return present({ role, node, macs: unlessEmpty(macs), address, talos });
}

function imageOf(machine: ImportedMachine, siteRegistry: string): object {
  const { installer, platform, registry = siteRegistry, schematic, schematicId: id, secureBoot = false } = machine;
  if (id === undefined) return { installer };
  // A site has one registry, so a machine with another needs the whole name.
  if (registry !== siteRegistry)
    return { installer: factoryInstaller({ registry, platform, secureBoot, schematic: id }, versionPlaceholder) };
  const kernelArgs = schematic?.customization?.extraKernelArgs?.filter((one) => one !== "") ?? [];
  return {
    schematic: kernelArgs.length > 0 ? { id, kernelArgs } : id,
    extensions: schematic?.customization?.systemExtensions?.officialExtensions,
  };
}

const unlessEmpty = <Value extends object>(value: Value): Value | undefined => (Object.keys(value).length > 0 ? value : undefined);
