import { Failure, type InitInstall, type InitMachine } from "#adapters/cli/mod.ts";
import { blanksIn } from "#adapters/machineconfig/blanks.ts";
import { findDuplicates } from "#adapters/machineconfig/duplicates.ts";
import { initCommand, type Missing, missingSettings } from "#functions/shared/rules/missing-for-install.ts";
import type { MachineConfig } from "../../../schema/schema.ts";
import type { Environment } from "../../../schema/secret.ts";
import { declarationsOf } from "../../../wire/machines.ts";
import type { Task } from "../device.ts";
import type { Keys } from "../insert.ts";
import { askFor } from "../questions.ts";
import { chooseDisk, diskKeys, diskOf, disksInMaintenance, type OsAddress } from "./disks.ts";
import { fillAddresses, fillRest, readAddress } from "./fill.ts";
import { keysLike, machineNamed, writtenKeysOf } from "./like.ts";
import { copyFiles, type OwnFile, requireFree, saveFiles, unfinishedFiles } from "./own-files.ts";

/** Gives a machine of the draft what `--like`, `--address` and `--disk` say, saves its files, and reports what `install` still needs. */
export async function prepareInstall(
  task: Task,
  { drives = [], name, power }: Pick<InitMachine, "drives" | "name" | "power">,
  { env, osAddress }: { readonly env: Environment; readonly osAddress?: OsAddress | undefined },
): Promise<InitInstall> {
  const { asked, draft } = task;
  const machine = (): MachineConfig => machineNamed(draft, name);
  const set: Record<string, unknown> = {};
  const enter = (keys: Keys): void => {
    const { talos = {}, ...others } = keys;
    const flat = [...Object.entries(others), ...Object.entries(talos as Keys).map(([key, value]) => [`talos.${key}`, value])];
    if (flat.length > 0) draft.enter({ name, comment: "", keys });
    Object.assign(set, Object.fromEntries(flat));
  };

  const addresses = await addressesFor(task, machine());
  if (machine().address === undefined && addresses.length > 0) enter({ address: addresses[0] });

  const files = await unfinishedFiles(task, env, machine());
  if (asked.like !== undefined) {
    const sibling = machineNamed(draft, asked.like);
    if (sibling.name === name)
      throw new Failure("usage", `${name} cannot be a copy of itself`, { hint: "Give the BMC address and the name of the new machine" });
    // The pool may have been entered together with the BMC.
    if (asked.addresses.length > 0 && writtenKeysOf(draft, name).pool === sibling.pool) set.pool = sibling.pool;
    enter(keysLike(draft, sibling, machine()));
    const copies = await copyFiles(task, env, { machine: machine(), sibling });
    enter({ talos: copies.keys });
    files.push(...copies.files);
  }

  fillAddresses(files, machine(), addresses);
  await fillRest(task, files, machine());
  await requireFree(files);
  await requireOwnAddresses(task, machine(), files);

  const needsDisk = (asked.disk ?? machine().talos?.disk) === undefined;
  const inMaintenance = needsDisk && power?.toLowerCase() !== "off" ? await disksInMaintenance(task, machine(), osAddress) : undefined;
  const disks = needsDisk ? (inMaintenance ?? drives.map(diskOf)) : [];
  const disk = asked.disk ?? (await chooseDisk(task, disks));
  // In a CSV file, serial and WWID have a cell each.
  const emptied = Object.keys((draft.csv && machine().talos?.disk) || {}).map((key) => [key, ""]);
  if (disk !== undefined) enter({ talos: { disk: { ...Object.fromEntries(emptied), ...diskKeys(disk) } } });

  if (!asked.plan) await saveFiles(files);
  return {
    machine: name,
    set,
    files: files.map(({ file }) => file),
    missing: [...missingKeys(task, machine(), inMaintenance !== undefined), ...files.flatMap((file) => missingIn(file, machine()))],
    disks: disk === undefined ? disks : [],
    trust: machine().trust,
  };
}

/** The machine's `address` comes first. */
async function addressesFor({ asked }: Task, { address, name }: MachineConfig): Promise<readonly string[]> {
  const known = [...(address === undefined ? [] : [address]), ...(asked.address?.split(",").map(readAddress) ?? [])];
  if (known.length > 0) return known;
  const typed = await askFor(asked.terminal, `IP address that ${name} will have, or Enter to set it later`, "");
  return typed === "" ? [] : [readAddress(typed)];
}

async function requireOwnAddresses({ draft: { config } }: Task, machine: MachineConfig, files: readonly OwnFile[]): Promise<void> {
  const unsaved = new Map(files.map(({ file, text }) => [file, text]));
  const problems = config && (await findDuplicates([machine], config.machines, declarationsOf(config), unsaved));
  const errors = problems?.get(machine.name)?.filter(({ level }) => level === "error") ?? [];
  if (!errors[0]) return;
  const all = errors.map(({ message, path }) => `${path}: ${message}`).join("; ");
  throw new Failure("failed", `${machine.name}: ${all}. Nothing was written`, { hint: errors[0].fix });
}

function missingKeys({ draft: { config } }: Task, machine: MachineConfig, isInMaintenance: boolean): Missing[] {
  const { address, talos } = machine;
  return missingSettings(machine, {
    address: address !== undefined,
    netboot: config?.netboot !== undefined || isInMaintenance,
    "talos.talosconfig": config?.talos?.talosconfig !== undefined,
    "talos.version": talos?.version !== undefined,
    "talos.base": talos?.base !== undefined,
    "talos.disk": talos?.disk !== undefined,
  });
}

function missingIn({ file, text }: OwnFile, { macs, name }: MachineConfig): Missing[] {
  return blanksIn(text).map((key) => {
    if (key.includes("(address ")) return { key, fix: initCommand(name, "--address <address>") };
    return { key, fix: `replace it in ${file}${key.includes("(MAC ") && macs.length > 0 ? ` with one of ${macs.join(", ")}` : ""}` };
  });
}
