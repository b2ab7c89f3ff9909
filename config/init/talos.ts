import type { InitLeft, InitMachine } from "#adapters/cli/mod.ts";
import { createInventory } from "#adapters/inventory/mod.ts";
import type { ProbeAddress } from "#adapters/os/tls-probe.ts";
import { explain, isPlaceholderSerial, isPlaceholderUuid } from "#events";
import { machinesOf } from "../machines.ts";
import { present } from "../schema/store.ts";
import { isIdentified } from "./bmc.ts";
import type { Task } from "./device.ts";
import { scan } from "./scan.ts";

/**
 * Asks Talos for the uuid and serial of the machines that have neither, as after an import from talhelper. With them, their BMCs can be
 * told apart. A machine that does not answer stays as it is.
 */
export async function completeThroughTalos(
  { clock, draft }: Task,
  osAddress: ((machine: string) => ProbeAddress | undefined) | undefined,
): Promise<{ machines: InitMachine[]; left: InitLeft[] }> {
  const done = { machines: [] as InitMachine[], left: [] as InitLeft[] };
  const { config } = draft;
  const open = config?.machines.flatMap((one) => (isIdentified(one) || one.address === undefined ? [] : { ...one, address: one.address }));
  if (config?.talos?.talosconfig === undefined || !open?.length) return done;
  const { addressesOf, openTalos } = await import("../os.ts");
  const inventory = createInventory({ site: config.site, machines: machinesOf(config) });
  const talos = openTalos(config, { inventory, addressOf: osAddress ?? addressesOf(inventory, () => undefined) });
  const ask = async ({ address, name }: (typeof open)[number], signal: AbortSignal) => {
    try {
      const system = await talos.of(name).system(signal);
      const keys = present({
        uuid: system.uuid === undefined || isPlaceholderUuid(system.uuid) ? undefined : system.uuid,
        serial: system.serial === undefined || isPlaceholderSerial(system.serial) ? undefined : system.serial,
      });
      if (Object.keys(keys).length === 0) throw new Error("its firmware has only placeholders");
      draft.enter({ name, comment: "", keys });
      const box = present({ manufacturer: system.manufacturer, model: system.product });
      done.machines.push({ name, kind: "talos", address, completed: Object.keys(keys), ...keys, ...box, macs: [], notes: [] });
    } catch (error) {
      done.left.push({ address, kind: "talos", todo: `Talos has not told the uuid of ${name}: ${explain(error)}` });
    }
  };
  await scan(open, ask, clock).finally(() => talos.close());
  return done;
}
