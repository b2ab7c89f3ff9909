import type { Duration } from "#events";

/** Netboot as functions use it: what a machine boots, the arms that allow it, and how the machine is made to boot from the network. */
export interface Netboot {
  readonly arms: Pick<Arms, "arm" | "of" | "consume" | "disarm">;
  /**
   * Returns the kernel, initramfs and arguments of the machine's declared schematic and version. Caches every file, so that booting needs
   * no other server. Throws `LO_ASSET` or `LO_BOOT_PROFILE`.
   */
  prepare(machine: string, options: BootOptions, signal?: AbortSignal): Promise<BootProfile>;
  /** How the machine is made to boot from the network, as declared in its configuration. */
  way(machine: string): BootWay;
}

/** All but `wipe` replace what is declared, for a machine that keeps what it runs. */
export interface BootOptions {
  readonly wipe: boolean;
  readonly schematic?: string;
  readonly arch?: string;
  readonly secureBoot?: boolean;
}

/**
 * `pxe`: a one-time override of the BMC, then DHCP and iPXE. `http`: a one-time UEFI HTTP boot from our own address (Redfish HttpBootUri).
 * `media`: a Talos image as Redfish virtual media; the machine waits in maintenance and is configured over its API. `first`: the network is
 * first in the firmware's own boot order, and our script boots the disk unless the machine is armed; no override is set.
 */
export type BootWay =
  | { readonly by: "pxe" }
  /** `isInDhcp`: DHCP names the same address, for BMCs that cannot be given one. */
  | { readonly by: "http"; readonly uri: string; readonly isInDhcp?: true }
  | { readonly by: "media"; readonly uri: string }
  | { readonly by: "first" };

/**
 * An arm allows one machine to netboot one profile, once. A machine that is not armed boots its own disk. The same happens in doubt: when
 * the machine is unknown, its identity is contradictory, or the store does not answer.
 *
 * An arm gives access to no secrets, only to a kernel and to a Talos that runs in memory and waits. The run inspects this Talos and sends
 * it the machine configuration over the Talos API. A script offers a kernel only while the arm is `armed`. The arm becomes `consumed`
 * before the configuration is sent, so that no machine installs twice.
 */
export interface Arms {
  /**
   * Allows `machine` to netboot `profile` once, for `run`, during the time `within`. Repeating the call for the same run changes nothing
   * while the arm is open, and creates a new arm if the old one expired unused.
   *
   * Throws `LO_ARMED` while an arm of another run, or one of this run with another profile, is open. Throws `LO_ARM_SPENT` when this run's
   * arm was consumed or disarmed (but see `wipesAfterReading`), and `LO_BOOT_PROFILE` for a profile that cannot be written into an iPXE
   * script. Returns `armName`, for programs that expect a token.
   */
  // biome-ignore lint/suspicious/noExplicitAny: programs of the first release take the result for a string, those of the second for void
  arm(machine: string, request: ArmRequest): Promise<any>;
  /** The machine's last arm. */
  of(machine: string): Promise<Arm | undefined>;
  /** Every machine's last arm. */
  all(): Promise<readonly Arm[]>;
  /**
   * What a client that claims to be `machine` may boot now. Only the first accepted address can use the arm. If it asks again, the machine
   * has restarted: from then on, only the token of the newest script is valid.
   *
   * @param objection returns why this client cannot be the machine, if there is a reason; called only while the machine is armed
   */
  script(machine: string, address: string, objection: () => Promise<string | undefined>): Promise<Offer | Refusal | undefined>;
  /** The arm whose kernel and initramfs this token gives access to now. */
  open(token: string): Promise<Arm | undefined>;
  /** Records that a file of the arm was sent completely. With `wipe`, the next script installs once the initramfs was sent. */
  sent(token: string, stage: "kernel-sent" | "initramfs-sent", detail: string): Promise<void>;
  /**
   * Records that the machine's Talos runs in memory, has presented its token, and waits for its configuration at this address. The address
   * may differ from the one that iPXE had, but a second address with the same token is refused. `undefined` for an invalid token.
   */
  started(token: string, address: string): Promise<Arm | Refusal | undefined>;
  /** Ends the arm after it has served its purpose. Returns true only to the caller that ended it. */
  consume(machine: string, run: string, proof: string): Promise<boolean>;
  /**
   * Disarms the machine. Idempotent. With `run`, disarms only an arm of that run; without it, as when a person asks, an arm of any run. A
   * consumed arm stays as it is. Returns the machine's last arm.
   */
  disarm(machine: string, options: { readonly run?: string; readonly why: string }): Promise<Arm | undefined>;
}

/** Names an arm. Unlike a token, it is no secret and opens nothing. */
export const armName = (machine: string, run: string): string => `${machine}.${run}`;

/** Whether the run has made this arm since it last began. */
export const isArmOf = (arm: Arm | undefined, { restarts = 0, run }: Pick<ArmRequest, "restarts" | "run">): boolean =>
  arm?.run === run && (arm.restarts ?? 0) === restarts;

/** The only case in which a run may arm a machine twice: it has booted the machine to read its disks, and now wipes it. */
export const wipesAfterReading = ({ profile, state }: Arm, next: BootProfile): boolean =>
  state === "consumed" && profile.wipe !== true && next.wipe === true;

/** A refused request from a client that claims to be an armed machine. */
export interface Refusal {
  readonly why: string;
  readonly machine: string;
  readonly run: string;
  /** This address was not refused for this reason before. */
  readonly first: boolean;
}

/** What a run requests. */
export interface ArmRequest {
  readonly run: string;
  /** How often the run has begun anew; default 0. It may arm the machine once each time. */
  readonly restarts?: number | undefined;
  readonly profile: BootProfile;
  /** Counted from now. After this time the arm gives access to nothing. */
  readonly within: Duration;
}

/** What a machine loads: kernel, initramfs and arguments of its own schematic. */
export interface BootProfile {
  /** Path among the boot assets: `<schematic>/<version>/kernel-amd64`. */
  readonly kernel: string;
  readonly initramfs: string;
  /** Kernel arguments for Talos, one per entry. The boot server adds `talos.config`. */
  readonly args: readonly string[];
  /**
   * The first boot wipes the system disk (`talos.experimental.wipe=system`), so that an old configuration on the disk cannot override the
   * new one. Every boot with that argument wipes, so scripts contain it only until the initramfs was sent once.
   */
  readonly wipe?: boolean;
}

/** The steps that are recorded for an arm. `talos-started`: a Talos with the arm's token runs in memory and waits for its configuration. */
export type Stage =
  | "armed"
  | "script-fetched"
  | "kernel-sent"
  | "initramfs-sent"
  | "talos-started"
  | "config-sent"
  | "consumed"
  | "disarmed";

export interface BootEvidence {
  readonly stage: Stage;
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly detail: string;
}

export interface Arm {
  readonly machine: string;
  readonly run: string;
  /** As in its request; absent if 0. */
  readonly restarts?: number;
  readonly profile: BootProfile;
  /** Only an arm in the first store format can be `taken`: its machine has fetched its configuration, and it opens nothing more. */
  readonly state: "armed" | "taken" | "consumed" | "disarmed";
  /** The next script wipes the disk instead of installing. */
  readonly wiping: boolean;
  /** Milliseconds since the epoch. From then on the arm gives access to nothing. */
  readonly expires: number;
  /** The only address that gets the arm's script. */
  readonly client?: string;
  /** Address at which the started Talos waits for its configuration. */
  readonly talos?: string;
  /** Oldest first; the newest 32. */
  readonly evidence: readonly BootEvidence[];
  /** Refused requests: each address and reason once, the newest 8. */
  readonly refused: readonly Refused[];
}

export interface Refused {
  readonly address: string;
  readonly why: string;
  /** Milliseconds since the epoch. */
  readonly at: number;
}

/** Describes the last refused request, unless the boot has made progress since. */
export function lastRefusal({ evidence, machine, refused }: Arm): string | undefined {
  const last = refused.at(-1);
  if (!last || last.at < (evidence.at(-1)?.at ?? 0)) return undefined;
  return `${last.address} asked to boot as ${machine} and was refused: ${last.why}`;
}

/**
 * An arm with the token in its script. The token gives access to the kernel and initramfs, and proves that the client received the script.
 */
export interface Offer {
  readonly arm: Arm;
  readonly token: string;
}

/** The fields by which the boot server identifies a machine. The machines of the inventory have them. */
export interface Bootable {
  readonly name: string;
  readonly uuid?: string;
  readonly serial?: string;
  readonly macs: readonly string[];
  /** Host name or IP address, if known. */
  readonly address?: string;
}

/**
 * How iPXE hands over to the machine's disk. `auto` exits with success on BIOS and with an error on UEFI, where most firmware then tries
 * the next boot entry. `exit` always exits with success, `exit-1` always with an error. `sanboot` boots the first disk from iPXE, for a
 * BIOS that hangs on `exit`.
 */
export type DiskBoot = "auto" | "exit" | "exit-1" | "sanboot";

/** A file that can be served: it still has the checksum that was recorded when it was stored. */
export interface CachedAsset {
  readonly file: string;
  readonly bytes: number;
  readonly sha256: string;
}
