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

export interface ArmRow {
  readonly machine: string;
  readonly run: string;
  readonly state: "armed" | "taken" | "consumed" | "disarmed";
  /** The kernel that the arm lets the machine load. */
  readonly boots: string;
  /** ISO 8601. The arm is invalid from then on. */
  readonly expires: string;
  /** What was seen, oldest first. `at` is ISO 8601. */
  readonly evidence: readonly { readonly stage: string; readonly at: string; readonly detail: string }[];
  /** Other clients that asked to boot as this machine and were refused. */
  readonly refused: readonly RefusedBoot[];
}

/** A client that claimed to be an armed machine and was refused. `at` is ISO 8601. */
export interface RefusedBoot {
  readonly address: string;
  readonly at: string;
  readonly why: string;
}

/** A client of the boot server that matches no machine. Its identity is what it claims. `at` is its last request, in ISO 8601. */
export interface UnknownMachine {
  readonly uuid?: string;
  readonly serial?: string;
  readonly macs: readonly string[];
  readonly address: string;
  readonly at: string;
  readonly why: string;
}
