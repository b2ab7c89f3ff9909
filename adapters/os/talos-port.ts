import type { Permit } from "#events";
import type {
  BootError,
  EtcdAlarm,
  EtcdMember,
  EtcdStatus,
  Extension,
  InstallerRun,
  MachineStatus,
  PciDevice,
  SequenceEnd,
  StaticPod,
  SystemInformation,
  TalosDevice,
  TalosDisk,
  TalosEvent,
  TalosGpus,
  TalosMember,
  TalosNode,
  TalosOrigin,
  TalosPresence,
  TalosService,
  TalosVersion,
  TalosVolume,
  UnappliedSettings,
  UnfinishedInstall,
} from "./talos-facts.ts";

/** Clients for the Talos machine API, with a direct connection to each machine. */
export interface TalosMachines {
  /** Set if no talosconfig is configured. Every call fails then. */
  readonly absent?: true;
  /**
   * Throws `LO_TALOS_UNREACHABLE` for a machine without a known address. Sends no request.
   *
   * @param at the machine's current address, if it has another one until it gets its configuration
   */
  of(machine: string, at?: string): Talos;
  /** Our client certificate, so that its expiry can be announced in time. */
  credential(): TalosCredential;
  close(): Promise<void>;
}

export interface TalosCredential {
  /** Expiry of the client certificate, in milliseconds since the epoch. */
  readonly expiresAt: number;
  /** `os:admin`, `os:operator`, `os:reader`, … as written in the certificate. */
  readonly roles: readonly string[];
}

/**
 * The Talos API of one machine. Requests go directly to the machine, never through another one.
 *
 * Reads need no permit. Every call that changes the machine needs a permit and is sent at most once. An acknowledgement does not prove the
 * outcome: Talos answers OK to a sequence that it then refuses. The caller must follow the `actor` or check the outcome (boot id, version,
 * schematic). Before each change the machine's identity is read over the same connection. If the uuid or serial belongs to another machine,
 * the change is refused (`LO_TALOS_IDENTITY`, effect none).
 *
 * Every failure is a `DeviceError`, or an `UnsupportedError` if this machine's version lacks the feature. The effect is `none` if nothing
 * was sent or the machine refused, and `unknown` if the response to a sent request was lost.
 */
export interface Talos {
  readonly machine: string;
  /** Who responds on the Talos port, judged by the TLS handshake alone. Throws only when the signal aborts the call. */
  presence(signal?: AbortSignal): Promise<TalosPresence>;
  version(signal?: AbortSignal): Promise<TalosVersion>;
  /** Changes at every kernel start, including kexec. Needs os:admin before 1.14. */
  bootId(signal?: AbortSignal): Promise<string>;
  /** An opaque value that changes at every boot, and that every role may read. Never compare it with a boot id. */
  bootMarker(signal?: AbortSignal): Promise<string>;
  /** How long its kernel has run. Needs os:admin. */
  uptimeMs(signal?: AbortSignal): Promise<number>;
  /** The Image Factory schematic of the running image; `undefined` for an image that was not built by a factory. */
  schematic(signal?: AbortSignal): Promise<string | undefined>;
  /** System extensions of the running image. */
  extensions(signal?: AbortSignal): Promise<readonly Extension[]>;
  /** Needs os:admin. */
  origin(signal?: AbortSignal): Promise<TalosOrigin>;
  /** Check stage and ready together: most stages always report "ready". */
  status(signal?: AbortSignal): Promise<MachineStatus>;
  services(signal?: AbortSignal): Promise<readonly TalosService[]>;
  /** Needs no API server. Empty on a worker, and while the kubelet does not run. */
  staticPods(signal?: AbortSignal): Promise<readonly StaticPod[]>;
  /**
   * Whether KubePrism could last open a TCP connection to the cluster's endpoint or an API server; `undefined` if it is disabled. A load
   * balancer accepts one without a backend, so only `false` says something about the API.
   */
  reachesApi(signal?: AbortSignal): Promise<boolean | undefined>;
  /** The addresses of the cluster's endpoint in the machine's configuration. A name that cannot be resolved is returned as it is. */
  clusterEndpoint(signal?: AbortSignal): Promise<readonly string[] | undefined>;
  /** The end of the log of `<namespace>/<pod>:<container>`, or of `kubelet`. It may quote secrets. */
  containerLog(id: string, signal?: AbortSignal): Promise<readonly string[]>;
  /** Empty unless the stage is `booting`. A service that crashes or waits is in `services`. */
  bootErrors(signal?: AbortSignal): Promise<readonly BootError[]>;
  /** Talos needs a few seconds to apply a new configuration, so read this after the change has settled. */
  unappliedSettings(signal?: AbortSignal): Promise<UnappliedSettings>;
  /**
   * True in the first boot after an upgrade, until the machine is ready. If that boot fails, the old version boots again. From 1.13 on it
   * is false between the installation and the reboot: Talos does not show that a system is waiting.
   */
  upgradePending(signal?: AbortSignal): Promise<boolean>;
  /** The last upgrade that was started in this boot; `undefined` before 1.13, and if Talos's log of 1 MiB has none. */
  lastUpgrade(signal?: AbortSignal): Promise<InstallerRun | undefined>;
  /**
   * From 1.14 on an UnattendedInstallConfig installs while the stage is `booting`, and only this shows that it has not finished. An ordinary
   * installation shows here only after it has failed, until Talos reboots.
   */
  unfinishedInstall(signal?: AbortSignal): Promise<UnfinishedInstall | undefined>;
  system(signal?: AbortSignal): Promise<SystemInformation>;
  disks(signal?: AbortSignal): Promise<readonly TalosDisk[]>;
  /** Without attached volumes and USB disks. */
  localDisks(signal?: AbortSignal): Promise<readonly TalosDevice[]>;
  /** Its physical Ethernet ports. */
  links(signal?: AbortSignal): Promise<readonly TalosDevice[]>;
  /** Its physical InfiniBand and RoCE ports. Needs os:admin if it has any. */
  rdmaPorts(signal?: AbortSignal): Promise<readonly TalosDevice[]>;
  /** The volumes as they are now, whatever the configuration requests. */
  volumes(signal?: AbortSignal): Promise<readonly TalosVolume[]>;
  /** Of its physical network cards. */
  macs(signal?: AbortSignal): Promise<readonly string[]>;
  pciDevices(signal?: AbortSignal): Promise<readonly PciDevice[]>;
  /** Number of NVIDIA display controllers on the PCI bus, with or without a driver. */
  nvidiaGpus(signal?: AbortSignal): Promise<number>;
  gpus(signal?: AbortSignal): Promise<TalosGpus>;
  /** The name and addresses with which Talos starts the kubelet; `undefined` until Talos has determined them. */
  node(signal?: AbortSignal): Promise<TalosNode | undefined>;
  /** The machines of the cluster that this machine has discovered. A machine that has just died may still be listed. */
  members(signal?: AbortSignal): Promise<readonly TalosMember[]>;
  /**
   * Events of the machine, oldest first. The iteration throws when the signal aborts it, and returns when the machine ends the stream. A
   * reboot deletes events that were not read. `from`: `new` (default), `all` of the roughly thousand events that the machine keeps, or
   * after an event's id.
   */
  events(options?: { actor?: string; from?: "new" | "all" | { after: string } }, signal?: AbortSignal): AsyncIterable<TalosEvent>;
  /**
   * Waits for the end of the sequence that an acknowledgement named. Only events of the current boot are known. Pass a signal with a
   * timeout: a sequence may hang, and one of an earlier boot has no events. Neither does one that another sequence has locked out.
   */
  follow(actor: string, signal?: AbortSignal): Promise<SequenceEnd>;
  /** Kernel and Talos messages, one line each. `tail` skips the messages that already exist. */
  dmesg(options?: { follow?: boolean; tail?: boolean }, signal?: AbortSignal): AsyncIterable<string>;
  /** The last kernel lines of the boot before this one. Empty before Talos 1.12, which keeps none. */
  previousKernelLog(signal?: AbortSignal): Promise<readonly string[]>;

  /** Restarts the kubelet or an extension's service (`ext-…`), or starts it if it does not run. Talos refuses all others. */
  restartService(permit: Permit, id: string): Promise<TalosReceipt>;
  /** `default` starts the new kernel by kexec, which skips firmware, boot override and netboot. `force` (1.12) skips the teardown. */
  reboot(permit: Permit, mode: RebootMode): Promise<TalosReceipt>;
  /** Cordons and drains first unless forced. The drain may hang when the Kubernetes API is down. */
  shutdown(permit: Permit, options?: { force?: boolean }): Promise<TalosReceipt>;
  reset(permit: Permit, options: ResetOptions): Promise<TalosReceipt>;
  /** The whole running machine configuration, which is a secret. Needs os:admin. */
  configuration(signal?: AbortSignal): Promise<string>;
  /**
   * The configuration that was last written to the disk in this boot, which is a secret; `undefined` if none was, and before Talos 1.10. It
   * differs from the running one while another is staged or on trial.
   */
  storedConfiguration(signal?: AbortSignal): Promise<string | undefined>;
  /** Whether this machine would take a configuration as its own now. It changes nothing, and leaves the timer of a `try` running. */
  dryRun(config: string, signal?: AbortSignal): Promise<DryRun>;
  /** What `applyConfiguration` would change. A dry run; unless its mode is `try`, Talos no longer reverts an earlier `try`. */
  diffConfiguration(config: string, mode: ApplyMode, signal?: AbortSignal): Promise<ConfigAnswer>;
  /**
   * Why this machine's Talos refuses a configuration, which may be another machine's; `undefined` if it accepts it. A dry run that changes
   * nothing. Like the errors of `applyConfiguration`, the reason names keys and hides values.
   */
  judgeConfiguration(config: string, signal?: AbortSignal): Promise<string | undefined>;
  /** Takes the whole configuration, never a patch. Permit verb `apply-config`. */
  applyConfiguration(permit: Permit, config: string, options: ApplyOptions): Promise<ConfigAnswer>;
  /**
   * Starts etcd on the first control plane. Call it on one machine only, and once in the life of a cluster. Returns `already` when etcd has
   * data on that machine. Talos also acknowledges a recovery from a broken or missing snapshot: see `etcd.failure`.
   */
  bootstrap(permit: Permit, options?: { recover?: boolean }): Promise<TalosReceipt>;
  /** An admin kubeconfig as YAML, which is a secret. Control planes only. */
  kubeconfig(signal?: AbortSignal): Promise<string>;
  readonly etcd: TalosEtcd;
  /** Pulls an installer image, so that the upgrade needs no network. Returns the image name to pass to `upgrade`. Can be repeated. */
  pullImage(image: string, signal?: AbortSignal, into?: ImageStore): Promise<string>;
  /**
   * Installs `image` into the other slot. From 1.13 on it does nothing else (`reboots` is false): pull the image first, then check etcd,
   * drain and reboot yourself. Before 1.13 the machine drains and reboots by itself, and a control plane checks etcd itself.
   */
  upgrade(permit: Permit, image: string, options?: UpgradeOptions): Promise<UpgradeReceipt>;
  /** Makes the other slot the default and reboots. */
  rollback(permit: Permit): Promise<TalosReceipt>;
  /** The same machine before it has a configuration. Neither side is authenticated then. */
  readonly maintenance: TalosMaintenance;
}

/**
 * A machine without a configuration. It can be read and configured, but no version can reboot it or power it off over this API. Calls throw
 * `LO_TALOS_CERTIFICATE` if the peer does not present itself as Talos in maintenance.
 */
export interface TalosMaintenance {
  /** `undefined` if the version does not report it (before 1.10). */
  version(signal?: AbortSignal): Promise<TalosVersion | undefined>;
  system(signal?: AbortSignal): Promise<SystemInformation>;
  disks(signal?: AbortSignal): Promise<readonly TalosDisk[]>;
  pciDevices(signal?: AbortSignal): Promise<readonly PciDevice[]>;
  status(signal?: AbortSignal): Promise<MachineStatus>;
  diffConfiguration(config: string, signal?: AbortSignal): Promise<ConfigAnswer>;
  /** Sends the configuration with its secrets. On success the machine installs itself and comes back as `ours`. Permit verb `configure`. */
  applyConfiguration(permit: Permit, config: string): Promise<ConfigAnswer>;
}

/** `system` (the default) holds installers and the kubelet; `cri` holds the images that the kubelet runs. */
export type ImageStore = "system" | "cri";

/** `sent`: the machine acknowledged the request, which does not prove the outcome. `already`: there was nothing to do. */
export interface TalosReceipt {
  readonly did: "sent" | "already";
  readonly answer: string;
  /** Pass this to `follow`. Absent if Talos returns none. */
  readonly actor?: string;
}

export type RebootMode = "default" | "power-cycle" | "force";

export interface ResetOptions {
  /** Cordon, drain and leave etcd first. A failed drain is only logged. If it cannot leave etcd, the machine reboots without a wipe. */
  readonly graceful: boolean;
  /** If false, the machine powers off. */
  readonly reboot: boolean;
  /** With `partitions` STATE and EPHEMERAL, the machine keeps the installed system and returns to maintenance. */
  readonly wipe:
    | { readonly what: "partitions"; readonly labels: readonly [string, ...string[]] }
    | { readonly what: "system-disk" }
    | { readonly what: "user-disks"; readonly devices: readonly [string, ...string[]] }
    | { readonly what: "system-and-user-disks"; readonly devices: readonly [string, ...string[]] };
}

/** `auto` may reboot the machine before 1.14 and never does from 1.14 on. `reboot` was removed in 1.14. */
export type ApplyMode = "auto" | "no-reboot" | "staged" | "try" | "reboot";

export interface ApplyOptions {
  readonly mode: ApplyMode;
  /** For `try`: the machine reverts the change after this many milliseconds. Talos's own default is 60,000. */
  readonly tryMs?: number;
}

export interface DryRun {
  /** Why Talos refuses the configuration. It names keys and hides values. */
  readonly refusal?: string;
  /** The modes `try` and `no-reboot` are refused for this change. Never from Talos 1.14 on. */
  readonly needsReboot: boolean;
}

export interface ConfigAnswer {
  /** The mode that the machine used or would use. */
  readonly mode: ApplyMode;
  /** Text from the machine; for a dry run, the diff. It may quote secrets of the configuration: show it, never log it. */
  readonly details: string;
  readonly warnings: readonly string[];
}

export interface UpgradeOptions {
  /** Before 1.13 only: how the machine reboots. @default "default" */
  readonly reboot?: "default" | "power-cycle";
  /** Before 1.13 only: install early in the next boot, without a drain. @default false */
  readonly stage?: boolean;
  /** Before 1.13 only: the machine does not check etcd, and so accepts a cluster of two members. @default false */
  readonly force?: boolean;
}

export interface UpgradeReceipt extends TalosReceipt {
  readonly api: "lifecycle" | "legacy";
  /** Whether the machine reboots by itself. If not, the new system starts at the next reboot, whatever causes it. */
  readonly reboots: boolean;
  /** The last lines of the installer's output. */
  readonly log: readonly string[];
}

/** etcd on one control plane. Every request goes to this machine's member only; ask every member to learn the state of the cluster. */
export interface TalosEtcd {
  /**
   * Whether etcd has started on this machine. It is false while etcd waits to be bootstrapped or to join, and requests to it time out
   * then. It does not show whether the cluster is healthy, and is true also for an etcd that keeps crashing.
   */
  running(signal?: AbortSignal): Promise<boolean>;
  /** Why and when Talos has given up starting etcd; `undefined` if it has not. The next `bootstrap` clears it. */
  failure(signal?: AbortSignal): Promise<string | undefined>;
  members(signal?: AbortSignal): Promise<readonly EtcdMember[]>;
  /** Status of this machine's own member. */
  status(signal?: AbortSignal): Promise<EtcdStatus>;
  /** Alarms of the whole cluster; empty when there is none. */
  alarms(signal?: AbortSignal): Promise<readonly EtcdAlarm[]>;
  /** The database as it is now. Complete only when the iteration ends without an error. */
  snapshot(signal?: AbortSignal): AsyncIterable<Uint8Array>;
  /**
   * Uploads a snapshot to a control plane without etcd data, for `bootstrap` with `recover`. It can be repeated and nothing starts before
   * the bootstrap, so it needs no permit.
   */
  upload(snapshot: AsyncIterable<Uint8Array>, signal?: AbortSignal): Promise<void>;
  /** Returns the new leader's id or name, or `undefined` when this member was not the leader. Harmless, so it needs no permit. */
  forfeitLeadership(signal?: AbortSignal): Promise<string | undefined>;
  /** Removes this machine's own member from the cluster and deletes its data. Permit verb `etcd-remove-member`. */
  leave(permit: Permit): Promise<TalosReceipt>;
  /**
   * Removes the dead member of another machine. The permit is for that machine, not for the one that receives the request. Returns
   * `already` when no member has this id, and refuses when the member with this id has another name.
   */
  removeMember(permit: Permit, member: DeadMember): Promise<TalosReceipt>;
}

/** A member that is removed through another member. */
export interface DeadMember {
  readonly machine: string;
  readonly id: string;
  /** The member's name in etcd; empty if the member never started. */
  readonly name: string;
}
