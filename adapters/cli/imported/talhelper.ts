import { isAbsolute, join } from "node:path";
import type { ImportedCluster, ImportedMachine } from "#adapters/machineconfig/mod.ts";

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
  const notes = [
    ...cluster.notes,
    `Run talhelper genconfig again after each change: machines are installed from ${at("clusterconfig")}`,
    ...machines.flatMap(machineNotes),
    "talhelper knows no bmc, uuid and serial, and often no macs. When this section is in lightsout.yaml, run: lightsout init --add",
  ];
  const talos = {
    talosconfig: at("clusterconfig/talosconfig"),
    context: clusterName,
    ...(talosVersion !== undefined && { version: talosVersion }),
    ...(kubernetesVersion !== undefined && { kubernetes: kubernetesVersion }),
  };
  return { section: { talos, machines: Object.fromEntries(machines.map((machine) => [machine.name, entryOf(machine, at)])) }, notes };
}

function entryOf(machine: ImportedMachine, at: (file: string) => string): object {
  const { addresses, arch, file, labels, macs, role, schematic, schematicId, secureBoot, taints } = machine;
  const disk = diskOf(machine);
  const extensions = schematic?.customization?.systemExtensions?.officialExtensions;
  const kernelArgs = schematic?.customization?.extraKernelArgs?.filter((one) => one !== "") ?? [];
  return {
    role,
    ...(macs.length > 0 && { macs }),
    ...(addresses[0] !== undefined && { address: addresses[0].replace(/\/\d+$/, "") }),
    talos: {
      config: at(file),
      ...(schematicId !== undefined && { schematic: kernelArgs.length > 0 ? { id: schematicId, kernelArgs } : schematicId }),
      ...(schematicId !== undefined && extensions && { extensions }),
      ...(secureBoot && { secureBoot }),
      ...(arch && { arch }),
      ...(disk && { disk }),
      ...(Object.keys(labels).length > 0 && { labels }),
      ...(Object.keys(taints).length > 0 && { taints }),
    },
  };
}

/** Only an exact serial or WWID, because a pattern may match several disks. */
function diskOf({ installDiskSelector: selector = {} }: ImportedMachine): { serial: string } | { wwid: string } | undefined {
  const { serial, wwid } = selector;
  const exact = (value: unknown): value is string => typeof value === "string" && value !== "" && !/[*?[\]]/.test(value);
  return exact(serial) ? { serial } : exact(wwid) ? { wwid } : undefined;
}

function machineNotes(machine: ImportedMachine): string[] {
  const { name, schematicId } = machine;
  return [
    ...(diskOf(machine) ? [] : [`${name}: write talos.disk with the serial or wwid of its disk (talosctl get disks -o yaml)`]),
    ...(schematicId === undefined
      ? [`${name}: write talos.schematic: without it Lightsout does not know what the machine should run`]
      : []),
  ];
}
