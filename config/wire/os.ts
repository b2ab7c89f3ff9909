import type { Etcd } from "#adapters/etcd/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import { probeAlive } from "#adapters/os/alive.ts";
import type { Os, TalosMachines } from "#adapters/os/port.ts";
import { createTlsProbe, type ProbeAddress } from "#adapters/os/tls-probe.ts";
import { type Clock, DeviceError, LightsoutError, systemClock } from "#events";
import type { Config } from "../schema/schema.ts";
import type { SerialsOf } from "./serials.ts";

/** Returns the address of a machine's operating system: the one in the inventory, or else the last known address of its Node. */
export const addressesOf =
  (inventory: Inventory, seenAt: (machine: string) => string | undefined) =>
  (machine: string): ProbeAddress | undefined => {
    const { address = seenAt(machine) } = inventory.machine(machine);
    return address === undefined ? undefined : { host: address };
  };

/** The checks of whether anything on a machine answers. */
export const createOs = (addressOf: (machine: string) => ProbeAddress | undefined, clock: Clock): Os => ({
  ...createTlsProbe({ addressOf, clock }),
  hasAddress: (machine) => addressOf(machine) !== undefined,
  probe: probeAlive,
});

/** The members of etcd as the key `etcd` describes them; `undefined` without that key. */
export async function openEtcd({ etcd }: Config, addressOf: (machine: string) => ProbeAddress | undefined): Promise<Etcd | undefined> {
  return etcd && (await import("#adapters/etcd/gateway.ts")).createEtcdGateway(etcd, (machine) => addressOf(machine)?.host);
}

/**
 * Opens the Talos API with the configured talosconfig, or with `text` if given. Without either, every call throws an error that says so.
 */
export async function openTalos(
  config: Config,
  options: {
    inventory: Inventory;
    addressOf: (machine: string) => ProbeAddress | undefined;
    serialsOf?: SerialsOf;
    text?: string | undefined;
  },
): Promise<TalosMachines> {
  const { addressOf, inventory, serialsOf, text } = options;
  const { context, talosconfig: file } = config.talos ?? {};
  if (text === undefined && file === undefined) return noTalos;
  const { createTalos } = await import("#adapters/os/talos/mod.ts");
  return createTalos({
    talosconfig: { ...(text === undefined ? { file: file ?? "" } : { text }), ...(context !== undefined && { context }) },
    addressOf(machine) {
      const address = addressOf(machine);
      return address && { host: address.host, ...(address.talosPort !== undefined && { port: address.talosPort }) };
    },
    identityOf: (machine) => inventory.machine(machine),
    ...(serialsOf && { serialsOf }),
    clock: systemClock,
  });
}

const hint = "Set talos.talosconfig in lightsout.yaml to a talosconfig with the os:admin role";

const noTalos: TalosMachines = {
  absent: true,
  of(machine) {
    const about = { target: machine, operation: "talos", effect: "none" } as const;
    throw new DeviceError("LO_TALOS_UNREACHABLE", about, "no talosconfig is configured", { hint });
  },
  credential() {
    throw new LightsoutError("LO_CONFIG", "no talosconfig is configured", { hint });
  },
  close: async () => undefined,
};
