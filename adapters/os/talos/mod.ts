import { type Clock, DeviceError, type Identity } from "#events";
import type { TalosMachines } from "../port.ts";
import type { TalosAddress } from "./handshake.ts";
import { createMachine, type TalosTimeouts } from "./machine.ts";
import { loadTalosconfig, type Talosconfig, type TalosconfigSource } from "./talosconfig.ts";

export { findTalosconfig } from "./talosconfig.ts";

export interface TalosOptions {
  readonly talosconfig: TalosconfigSource;
  /** Each machine is contacted directly, because a machine that forwards requests may be the one that is down. */
  readonly addressOf: (machine: string) => TalosAddress | undefined;
  /** The expected identity. A machine that reports a different identity is never changed. @default nothing is known */
  readonly identityOf?: (machine: string) => Identity | undefined;
  /** Every serial of a machine. Asked if it reports another one than expected. @default none */
  readonly serialsOf?: (machine: string) => Promise<readonly string[]>;
  /**
   * Key fingerprint of a machine in maintenance, from its console. @default unknown: any machine in maintenance at the address is accepted
   */
  readonly fingerprintOf?: (machine: string) => string | undefined;
  readonly clock: Clock;
  readonly timeouts?: Partial<TalosTimeouts>;
}

/**
 * Creates the Talos clients for all machines, with one client certificate. Connections are opened by the first call and kept open. Throws
 * `LO_CONFIG` for a talosconfig that cannot be used. A talosconfig file is read again for every connection, so a renewed certificate is
 * used.
 */
export function createTalos(options: TalosOptions): TalosMachines {
  const { clock, talosconfig } = options;
  const timeouts: TalosTimeouts = { connect: 5000, call: 10_000, etcd: 5000, long: 900_000, ...options.timeouts };
  const load = (): Talosconfig => loadTalosconfig(talosconfig);
  load();
  const machines = new Map<string, { readonly address: string } & ReturnType<typeof createMachine>>();
  let closed = false;

  return {
    of(machine, at) {
      const usual = options.addressOf(machine);
      const address = at === undefined ? usual : { ...usual, host: at };
      if (!address) {
        const about = { target: machine, operation: "talos", effect: "none" } as const;
        throw new DeviceError("LO_TALOS_UNREACHABLE", about, "its address is not known", { hint: "Give it an address in the inventory" });
      }
      const written = JSON.stringify(address);
      // Only the last temporary address of a machine is kept.
      const key = at === undefined ? machine : `${machine}, for now`;
      const known = machines.get(key);
      if (known?.address === written) return known.talos;
      known?.close();
      const made = createMachine({
        machine,
        address,
        credentials: load,
        expected: () => options.identityOf?.(machine) ?? {},
        serials: async () => (await options.serialsOf?.(machine)) ?? [],
        fingerprint: () => options.fingerprintOf?.(machine),
        clock,
        timeouts,
      });
      if (closed) made.close();
      machines.set(key, { address: written, ...made });
      return made.talos;
    },
    credential() {
      const { expiresAt, roles } = load();
      return { expiresAt, roles };
    },
    async close() {
      closed = true;
      for (const { close } of machines.values()) close();
      machines.clear();
    },
  };
}
