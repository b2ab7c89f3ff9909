import type { InstallerRun, SequenceEnd, SystemInformation, WrongDate } from "#adapters/os/port.ts";
import { factoryInstallerIn, isStockInstaller, present, publicFactory, repositoryOf } from "#events";

/** One of the two systems on a disk. */
export interface FakeSlot {
  /** With `v`, such as `v1.13.9`. */
  readonly version: string;
  readonly schematic: string | undefined;
  /** The image is signed for Secure Boot. */
  readonly secureBoot?: boolean;
  /** The Talos platform. Default `metal`. */
  readonly platform?: string;
  /** The Image Factory that built the image. Default: the public Image Factory. */
  readonly factory?: string;
  /** The repository of the installer, if it is a site's own. */
  readonly own?: string;
}

export interface FakeDisk {
  readonly device: string;
  readonly serial: string;
  readonly wwid?: string;
  /** The size in bytes. */
  readonly size: number;
  /** The signatures of data on the disk that does not belong to Talos, such as `bluestore`. */
  found: string[];
  /** The labels of the system volumes that have their own partition on this disk, such as `ETCD`. */
  volumes?: string[];
  /** Talos is installed on this disk. */
  system: boolean;
}

/** The operating system of a fake machine: what is on its disks, and what runs. Everything may be changed at any time. */
export interface FakeSystem {
  readonly faults: TalosFaults;
  disks: FakeDisk[];
  /** The systems on the disk; none on a blank machine. */
  slots: { a: FakeSlot | undefined; b: FakeSlot | undefined };
  /** The firmware cannot start the system on the disk, until Talos is installed again. */
  unbootable: boolean;
  /** The slot that starts next. */
  next: "a" | "b";
  /** The slot that started last. */
  active: "a" | "b";
  /** The system that runs, or ran last; `undefined` on a machine that never started. */
  running: FakeSlot | undefined;
  /** The complete machine configuration on the disk; `undefined` until the machine has one. */
  configuration: string | undefined;
  /** When the configuration last changed, on the monotonic clock. */
  configuredAt: number;
  /** The configuration that takes effect at the next start: one that is staged, or the one that a trial has left on the disk. */
  staged: string | undefined;
  /** The first boot after an upgrade is not confirmed yet. This is the state on the disk, which Talos may not show yet. */
  upgradePending: boolean;
  /** The last installer run that Talos has logged in this boot, from Talos 1.13 on. Unset it to simulate a rotated log. */
  lastUpgrade?: InstallerRun | undefined;
  /** The address at which the machine answers while it waits for its configuration, if that is not its usual address. */
  passingAddress: string | undefined;
  stage: "booting" | "installing" | "maintenance" | "running" | "rebooting" | "shutting-down" | "resetting" | "upgrading";
  extensions: { name: string; version: string }[];
  /** The extensions in each schematic. The machine has the extensions of the running schematic in addition to `extensions`. */
  readonly schematics: Map<string, readonly string[]>;
  /** The services that Talos has restarted on request, in order. */
  readonly restarted: string[];
  dmesg: string[];
  /** The kernel log at the end of the previous boot. */
  previousDmesg?: readonly string[];
  /** Callbacks that are each called once, when the kernel next logs a line or stops. */
  readonly followers: Set<() => void>;
  /** Images that were pulled. */
  readonly pulled: Set<string>;
  /** A snapshot of etcd that was uploaded for recovery. */
  uploaded: Uint8Array | undefined;
  /** Why etcd has not started in this boot: its bootstrap has failed, or it has given up joining. */
  etcdFailure: string | undefined;
}

/** How a fake Talos behaves. Everything may be changed at any time. */
export interface TalosFaults {
  /**
   * How a version fails: `crashes` (the machine falls back to the other slot once), `hangs` (never answers), `needs-kexec` (starts by
   * kexec, but never through the firmware).
   */
  readonly badVersions: Map<string, "crashes" | "hangs" | "needs-kexec">;
  /** The Kubernetes components that exit at every start, such as `kube-apiserver:v1.37.0`, each with its log. */
  badComponents?: Readonly<Record<string, string>>;
  /** The versions of Talos whose container runtime exits at every start, each with its log. Talos rolls back after 70 minutes. */
  badRuntimes?: Readonly<Record<string, string>>;
  /** How long the installer takes to download in a first installation. Talos gives up after 20 minutes. */
  downloadMs?: number;
  /** How long the images of the kubelet and etcd take to download in each boot. */
  serviceDownloadMs?: number;
  /** A worker gets no certificate until it is installed, as behind a load balancer that does not forward port 50001. */
  closedWhileInstalling?: boolean;
  /** The installer's exit code. Default 0. */
  installerExit: number;
  /** How long the installer takes. Default 20 s. */
  installMs: number;
  /** A reset fails to wipe this partition, and goes on with the others. */
  unwipeable?: string;
  /** The machine has no DHCP reservation, and gets this address when it boots from its disk without a configuration. */
  leasedAddress?: string;
  /** The Talos API does not respond, although the machine is running. */
  silent: boolean;
  /** Talos presents a certificate of another cluster. */
  foreign: boolean;
  /** Talos presents a certificate of this cluster, but with these dates. */
  wrongDate?: WrongDate;
  /** Actions are carried out, but their responses are lost. */
  losesAnswers: boolean;
  /** This many actions never reach the machine. */
  unreachable: number;
  /** The machine configuration disables KubePrism. */
  lacksKubePrism?: boolean;
  /** The cluster endpoint is a TCP load balancer with this address, which accepts connections even without a backend. */
  loadBalancer?: string;
  /** The identity that Talos reports. Default: the identity in the inventory. */
  identity: Partial<SystemInformation>;
  /** If set, sequences (reboot, shutdown, reset, legacy upgrade) are acknowledged and end like this, but do nothing. */
  sequences: SequenceEnd | undefined;
  /** If set, every configuration is refused with this message. */
  refusesConfig: string | undefined;
  /** Before Talos 1.14: applying a configuration in mode `auto` reboots the machine. */
  autoReboots: boolean;
  /** If set, every image pull fails with this message. */
  pullFails: string | undefined;
  /** This many attempts to bootstrap etcd are refused because it is too early. */
  notReadyToBootstrap: number;
  /** Snapshots break off in the middle. */
  snapshotBreaks: boolean;
  /** etcd cannot read the snapshot that was uploaded. Talos acknowledges the recovery all the same. */
  recoveryFails: boolean;
  /** Somebody else asks for a reboot by kexec right after each reboot, which cancels it. */
  rebootsTakenOver: boolean;
}

const healthyTalos = (): TalosFaults => ({
  badVersions: new Map(),
  installerExit: 0,
  installMs: 20_000,
  silent: false,
  foreign: false,
  losesAnswers: false,
  unreachable: 0,
  identity: {},
  sequences: undefined,
  refusesConfig: undefined,
  autoReboots: false,
  pullFails: undefined,
  notReadyToBootstrap: 0,
  snapshotBreaks: false,
  recoveryFails: false,
  rebootsTakenOver: false,
});

/** @param installed what is on the disk; `undefined` for a blank machine */
export function createFakeSystem(name: string, installed: { slot: FakeSlot; configuration: string } | undefined): FakeSystem {
  return {
    faults: healthyTalos(),
    disks: [{ device: "/dev/nvme0n1", serial: `S-${name}`, size: 480_103_981_056, found: [], system: installed !== undefined }],
    slots: { a: installed?.slot, b: undefined },
    unbootable: false,
    next: "a",
    active: "a",
    running: installed?.slot,
    configuration: installed?.configuration,
    configuredAt: Number.NEGATIVE_INFINITY,
    staged: undefined,
    upgradePending: false,
    passingAddress: undefined,
    stage: installed ? "running" : "booting",
    extensions: [],
    schematics: new Map(),
    restarted: [],
    dmesg: [],
    followers: new Set(),
    pulled: new Set(),
    uploaded: undefined,
    etcdFailure: undefined,
  };
}

/** Installs a system into the slot that does not run, and makes this slot start next. */
export function installBeside(system: FakeSystem, slot: FakeSlot): void {
  const other = system.active === "a" ? "b" : "a";
  system.slots[other] = slot;
  system.next = other;
  system.upgradePending = true;
}

/** After a failed boot, makes the other slot start next if an upgrade is unconfirmed (internal/app/machined/revert.go). */
export function revertUpgrade(system: FakeSystem): void {
  if (system.upgradePending) system.next = system.active === "a" ? "b" : "a";
  system.upgradePending = false;
}

/** The version and schematic in the name of an installer image, such as `factory.talos.dev/metal-installer/<schematic>:v1.13.9`. */
export function slotOf(image: string): FakeSlot | undefined {
  const [, last = "", version] = /^\S+\/([^/:]+):(v\d+\.\d+\.\d+\S*)$/.exec(image) ?? [];
  if (version === undefined) return undefined;
  const { platform, registry } = factoryInstallerIn(image) ?? {};
  const schematic = /installer(-secureboot)?\/[^/]+$/.test(image) ? last : undefined;
  const unusual = {
    secureBoot: image.includes("secureboot") || undefined,
    platform: platform === "metal" ? undefined : platform,
    factory: registry === publicFactory ? undefined : registry,
    own: schematic !== undefined || isStockInstaller(image) ? undefined : repositoryOf(image),
  };
  return { version, schematic, ...present(unusual) };
}

/** The system volumes that a reset may name. From 1.14 on, four more are partitions or directories in EPHEMERAL. */
export const systemVolumesOf = ({ running }: FakeSystem): readonly string[] => [
  ...["STATE", "EPHEMERAL"],
  ...(minorOf(running?.version ?? "") >= 14 ? ["CRI", "KUBELET", "ETCD", "LOG"] : []),
];

/** The minor version, such as 13 for `v1.13.9`. */
export const minorOf = (version: string): number => Number(version.split(".")[1] ?? 0);
