import type { Machine } from "#adapters/inventory/port.ts";
import type { ConfigProblem } from "#adapters/machineconfig/port.ts";
import { shellWord } from "#events";

/** A key of lightsout.yaml that an installation needs. */
export type Setting = "address" | "netboot" | "talos.talosconfig" | "talos.version" | "talos.base" | "talos.disk";

export interface Missing {
  readonly key: string;
  readonly fix: string;
}

/** The name of the approval step of an installation that only lists the disks. */
export const listDisksStep = "start it to list its disks";

/** The command that changes a machine's entry in lightsout.yaml. */
export const initCommand = (machine: string, flags: string): string => `lightsout init --add --name ${shellWord(machine)} ${flags}`;

/** The settings that a machine lacks, each with how to set it. */
export function missingSettings({ name, role }: Pick<Machine, "name" | "role">, has: Readonly<Record<Setting, boolean>>): Missing[] {
  const base = `talos.base.${role === "worker" ? "worker" : "controlPlane"}`;
  const fixes: Readonly<Record<Setting, string>> = {
    address: initCommand(name, "--address <address>"),
    netboot: "set up the boot server (docs/how-to/install-talos.md#network-boot), or start the machine from a Talos ISO",
    "talos.talosconfig": "specify a talosconfig with the role os:admin",
    "talos.version": "set the Talos version for the machine, for its pool or globally",
    "talos.base": `set ${base}, or copy the talos.config of a machine: ${initCommand(name, "--like <machine>")}`,
    "talos.disk": initCommand(name, "--disk <serial or WWID>"),
  };
  return (Object.keys(fixes) as Setting[]).filter((key) => !has[key]).map((key) => ({ key, fix: fixes[key] }));
}

/** A boot mirror is a valid configuration. But an installation is approved for one disk, and Talos would write to all disks of the mirror. */
export const blocksInstall = ({ code, level }: ConfigProblem): boolean => level === "error" || code === "boot-mirror";
