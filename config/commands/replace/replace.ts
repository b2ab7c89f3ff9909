import { Failure } from "#adapters/cli/mod.ts";
import type { Board, Replacement, ReplaceOptions } from "#adapters/cli/replace-hooks.ts";
import { createInventory } from "#adapters/inventory/mod.ts";
import { allMachines } from "#adapters/inventory/port.ts";
import { normaliseMac } from "#adapters/netboot/identify.ts";
import { messageOf } from "#events";
import { loadConfig } from "../../load.ts";
import type { Environment } from "../../schema/secret.ts";
import { machinesOf } from "../../wire/machines.ts";
import { type Draft, openDraft } from "../init/file.ts";
import { newIdentity } from "./identity.ts";
import { readBmc } from "./read-bmc.ts";

/** Reads a machine's present identity, and prepares the change of its inventory entry. Writes nothing before `save`. */
export async function prepareReplacement(options: ReplaceOptions, env: Environment): Promise<Replacement> {
  const { fleet, machine: name, site } = options;
  const macs = options.macs?.map(readMac);
  // This file decides where a password is sent, so it must pass the same checks of its owner as at a start.
  const { config } = loadConfig(options.config, { env, unset: true });
  const draft = await openDraft(options.config, true, env);
  const inventory = createInventory({ site, machines: machinesOf(config) });
  const machine = inventory.machine(name);
  const row = fleet.find((one) => one.name === name);
  if (config.site !== site || !row) {
    throw new Failure("failed", `The running Lightsout (site ${site}) does not use ${name} of ${options.config} (site ${config.site})`, {
      hint: "Specify its configuration with --config, or choose another Lightsout with --site or --url",
    });
  }
  const settings = config.machines.find((one) => one.name === name)?.bmc;
  const tls = settings && "tls" in settings ? settings.tls : undefined;
  const isPinStored = tls?.verify === "first-use";
  const pinned = tls?.verify === "pin" ? tls.pin : isPinStored ? row.pinned : undefined;
  const bmc = settings && machine.bmc?.can?.includes("identity") !== false ? await readBmc(settings, pinned, options) : undefined;
  const others = allMachines(inventory).filter((one) => one.name !== name);
  const { board, notes } = newIdentity({ machine, others, row, fleet, bmc, macs });

  const before: Board = { uuid: machine.uuid, serial: machine.serial, macs: machine.macs, certificate: pinned };
  const after: Board = { ...board, certificate: bmc?.certificate ?? pinned };
  const changed = (["uuid", "serial", "macs", "certificate"] as const).filter((key) => String(before[key]) !== String(after[key]));
  const keys = {
    ...Object.fromEntries(changed.flatMap((key) => (key === "certificate" ? [] : [[key, after[key] ?? ""]]))),
    ...(changed.includes("certificate") &&
      !isPinStored && { bmc: { tls: { pin: after.certificate, ...(tls?.legacy && { legacy: "true" }) } } }),
  };
  if (Object.keys(keys).length > 0) draft.enter({ name, comment: "", keys, overwrites: true });
  return { before, after, changed, notes, file: draft.csv ?? options.config, isPinStored, save: () => save(draft, name) };
}

function readMac(given: string): string {
  const mac = normaliseMac(given);
  if (mac === undefined) throw new Failure("usage", `"${given}" is not a MAC address`, { hint: "Write it like 3c:ec:ef:00:00:02" });
  return mac;
}

const save = (draft: Draft, machine: string): Promise<void> =>
  draft.save().catch((error: unknown) => {
    throw new Failure(
      "failed",
      `The drill result of ${machine} was invalidated, but its new identity could not be saved: ${messageOf(error)}`,
      {
        hint: "Run this command again as a user who may write the file, or with --config and the file's source",
      },
    );
  });
