import type { ArmRow, UnknownMachine } from "./schema/netboot.ts";

export interface NetbootApi {
  /** Every machine's last arm: its permission to boot from the network. */
  arms(): Promise<readonly ArmRow[]>;
  /** The machines that asked the boot server lately and are not in the inventory, newest first. */
  unknown?(): Promise<readonly UnknownMachine[]>;
  /** Revokes a machine's arm, whichever run created it. Returns `undefined` if the machine never had one. Throws LO_UNKNOWN_MACHINE. */
  disarm(machine: string, why: string): Promise<ArmRow | undefined>;
  /** The dnsmasq configuration for the inventory. Throws LO_DNSMASQ. */
  dnsmasq(): string;
}
