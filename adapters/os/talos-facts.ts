import type { WrongDate } from "./wrong-date.ts";

/**
 * `ours`: the certificate is signed by our cluster. `maintenance`: the machine waits for a configuration. `foreign`: a machine of another
 * cluster, or not Talos. `silent`: the TLS handshake failed.
 */
export interface TalosPresence {
  readonly is: "ours" | "maintenance" | "foreign" | "silent";
  readonly seen: string;
  /** With `foreign`: only its dates keep the certificate from being trusted, so a clock is wrong. */
  readonly wrongDate?: WrongDate;
}

export interface TalosVersion {
  /** Such as `v1.13.9`. */
  readonly tag: string;
  readonly arch?: string;
  /** `metal`, `metal-agent`, `container`, `cloud`. */
  readonly mode?: string;
}

/** Where the running system comes from, and how it was started. What is absent is not known. */
export type TalosOrigin = {
  /** Such as `metal` or `nocloud`. */
  readonly platform?: string;
  /** Whether the firmware has started it with Secure Boot. */
  readonly secureBoot?: boolean;
  /** The host of the Image Factory that built it. */
  readonly factory?: string;
  /** The installer that its configuration names. An upgrade does not change the configuration, so this may be out of date. */
  readonly installer?: string;
};

export interface Extension {
  readonly name: string;
  readonly version: string;
}

export type MachineStage =
  | "unknown"
  | "booting"
  | "installing"
  | "maintenance"
  | "running"
  | "rebooting"
  | "shutting-down"
  | "resetting"
  | "upgrading";

export interface MachineStatus {
  readonly stage: MachineStage;
  readonly ready: boolean;
  readonly unmet: readonly { readonly name: string; readonly reason: string }[];
}

/** A service of Talos, such as `kubelet`, `cri`, or `ext-nvidia-persistenced` of an extension. */
export interface TalosService {
  readonly name: string;
  /** As Talos names it: `Initialized`, `Starting`, `Waiting`, `Preparing`, `Running`, `Stopping`, `Finished`, `Failed` or `Skipped`. */
  readonly state: string;
  /** Absent if it has no health check, or that has not run yet. */
  readonly healthy?: boolean;
  /** Its last event; or, if it has not recovered from a crash, that crash with the error that the program logged. */
  readonly message?: string;
}

/** Kernel settings that the running configuration requests and that are not in effect. Talos stays ready without them. */
export interface UnappliedSettings {
  /** Sysctls and sysfs keys as Talos names them, such as `proc.sys.net.core.somaxconn`. */
  readonly parameters: readonly string[];
  /** Kernel modules that Talos has failed to load. */
  readonly modules: readonly string[];
}

/** An error that has stopped the current boot. */
export interface BootError {
  /** A task of the boot sequence, or a volume that the boot needs. */
  readonly source: "task" | "volume";
  /** Such as `writeUserFiles` or `EPHEMERAL`. */
  readonly name: string;
  /** Talos's own error. */
  readonly message: string;
  /** The machine configuration causes the error, so the next boot would fail too. False for a failing disk, or an unknown cause. */
  readonly isConfiguration: boolean;
}

/** A first installation from which the machine has not booted yet. */
export interface UnfinishedInstall {
  /** `pending`, `installing`, `waiting-for-reboot` or `failed`. */
  readonly phase: string;
  readonly error?: string;
}

/** One run of the installer for an upgrade. */
export type InstallerRun = {
  /** Opaque. It distinguishes two runs of the same image. */
  readonly id: string;
  /** As it was passed to `upgrade`. */
  readonly image: string;
  /** Absent while the installer runs; -1 if Talos could not start it, or lost track of it. */
  readonly exitCode?: number;
};

/** SMBIOS values as Talos reads them, with the uuid in lower case. Empty values are left out. */
export interface SystemInformation {
  readonly uuid?: string;
  readonly serial?: string;
  /** Further serials, which the BMC of this machine reports beside `serial`. Present only if the inventory has one of them. */
  readonly otherSerials?: readonly string[];
  readonly manufacturer?: string;
  readonly product?: string;
}

export interface TalosDisk {
  /** Such as `/dev/nvme0n1`. After a reboot the same name may belong to another disk. */
  readonly device: string;
  /** Bytes. */
  readonly size: number;
  readonly model?: string;
  readonly serial?: string;
  readonly wwid?: string;
  readonly transport?: string;
  readonly readonly: boolean;
  /** Talos is installed on this disk. */
  readonly system: boolean;
  /**
   * What Talos found on the disk and its partitions, such as `nvme0n1: gpt` or `nvme0n1p1: bluestore`. Talos does not recognize Linux
   * software RAID, so an empty list does not prove that the disk is empty.
   */
  readonly signatures: readonly DiskSignature[];
}

export interface DiskSignature {
  /** The disk itself or one of its partitions, such as `sda1`. */
  readonly volume: string;
  /** `gpt`, `xfs`, `bluestore` (Ceph), `zfs`, `lvm2`, `luks`, …; empty for a partition in which nothing was recognized. */
  readonly found: string;
  readonly label?: string;
  /** False for Talos's own partitions and their contents, and for a partition table alone. */
  readonly foreign: boolean;
}

/** A disk or a port that is part of the machine. */
export interface TalosDevice {
  /** Unlike the kernel's name, it stays the same across boots. */
  readonly id: string;
  readonly name: string;
  /** A disk's bytes, or a port's Mbit/s. 0 for a port that is down; absent for one that is up at an unknown speed. */
  readonly amount?: number;
}

/** A volume that Talos manages. */
export interface TalosVolume {
  /** Such as `EPHEMERAL` or `u-data`. */
  readonly name: string;
  readonly isReady: boolean;
  /** Known only for a volume that is ready. */
  readonly isEncrypted: boolean;
}

export interface PciDevice {
  /** Such as `0000:65:00.0`. */
  readonly address: string;
  /** Such as `0x10de`. */
  readonly vendorId: string;
  readonly classId: string;
  readonly vendor?: string;
  readonly product?: string;
  readonly driver?: string;
}

/** The NVIDIA GPUs that the kernel found when it started. */
export interface TalosGpus {
  /** The uuid is known only while the driver runs the GPU, and only to os:admin. */
  readonly gpus: readonly { readonly address: string; readonly uuid?: string; readonly model?: string }[];
  /** The version of the system extension that holds the driver, such as `580.95.05`. */
  readonly driver?: string;
}

export interface TalosNode {
  /** Name of the machine's Kubernetes Node. */
  readonly name: string;
  /** Without prefix lengths. */
  readonly addresses: readonly string[];
}

export interface TalosMember {
  readonly name: string;
  readonly hostname: string;
  readonly addresses: readonly string[];
  readonly role: "control-plane" | "worker" | "unknown";
  /** Such as `Talos (v1.13.9)`. */
  readonly os: string;
}

export interface TalosEvent {
  /** Sorts by time. Empty for the event without data that opens the stream. */
  readonly id: string;
  readonly actor?: string;
  readonly fact: TalosFact;
}

export type TalosFact =
  | {
      readonly kind: "sequence";
      readonly sequence: string;
      readonly action: "noop" | "start" | "stop";
      readonly error?: { readonly code: "fatal" | "locked" | "canceled"; readonly message: string };
    }
  | { readonly kind: "phase"; readonly phase: string; readonly action: "start" | "stop" }
  | { readonly kind: "task"; readonly task: string; readonly action: "start" | "stop" }
  | { readonly kind: "service"; readonly service: string; readonly state: string; readonly message: string }
  | { readonly kind: "restart"; readonly how: "restart" | "kexec" | "power-off" | "halt" | "other" }
  | { readonly kind: "config-error"; readonly message: string }
  | { readonly kind: "addresses"; readonly hostname: string; readonly addresses: readonly string[] }
  | { readonly kind: "status"; readonly status: MachineStatus }
  | { readonly kind: "other"; readonly type: string };

/**
 * - `canceled`, `failed`: the sequence started but did not finish.
 * - `done`: the machine is going down. This does not mean that it came back.
 * - `lost`: the connection ended first, as it does when the machine goes down. Check the outcome in another way.
 */
export interface SequenceEnd {
  readonly end: "refused" | "canceled" | "failed" | "done" | "lost";
  readonly seen: string;
}

export interface EtcdMember {
  /** 16 hexadecimal digits, as etcdctl shows them. */
  readonly id: string;
  /** Empty until the member has started once. */
  readonly name: string;
  readonly learner: boolean;
  readonly peerUrls: readonly string[];
}

export interface EtcdStatus {
  readonly member: string;
  /** `undefined` when this member knows no leader: there is no quorum. */
  readonly leader: string | undefined;
  readonly learner: boolean;
  readonly errors: readonly string[];
  readonly dbSize: number;
  readonly raftIndex: bigint;
  readonly raftApplied: bigint;
}

export interface EtcdAlarm {
  readonly member: string;
  readonly alarm: "no-space" | "corrupt" | "unknown";
}

/** A pod that the kubelet runs without the API server. */
export interface StaticPod {
  /** `<namespace>/<name>`. */
  readonly id: string;
  readonly ready: boolean;
  /** Why its container does not run, such as `CrashLoopBackOff`. */
  readonly reason?: string;
}
