import { hash } from "node:crypto";
import type { ConfigProblem } from "./rules/rule.ts";

export type { ConfigProblem };

/** What each machine should run, as declared in the configuration. Machines without Talos have no declaration. */
export interface MachineConfigs {
  /** For these machines, the saved versions and configuration replace the declared ones in all other methods. */
  readonly followed?: FollowedMachines;
  /** What is declared for a machine. Throws `LO_NOT_DECLARED`, which names what is missing, if the declaration is absent or incomplete. */
  declared(machine: string): Declared;
  /** Whether its version and its image are declared, so that `declared` returns a result. Check this first when you go through all machines. */
  has(machine: string): boolean;
  /** Only the declared versions, for lists of thousands; `undefined` if nothing is declared, or if the machine follows. */
  versions(machine: string): { readonly version?: string | undefined; readonly kubernetes?: string | undefined } | undefined;
  /** For each machine a digest of what its configuration is made of, apart from versions and image. Composes nothing. */
  digests(machines: readonly string[]): Promise<ReadonlyMap<string, string>>;
  /**
   * The whole machine configuration. It is a secret: never journal, log or show it. Files are read again for every call. Throws
   * `LO_MACHINE_CONFIG` and `LO_CONFIG_PATCH` if the configuration cannot be composed.
   *
   * @param running what the machine runs, from which the facts in `target.met` are taken
   */
  render(machine: string, target?: Target, running?: string): Promise<Rendered>;
  /** Problems of the machine's configuration, errors first. A machine with an error is not armed. Contains no secret. */
  problems(machine: string, target?: Pick<Target, "copy">): Promise<readonly ConfigProblem[]>;
  /** The addresses and host names that the asked machines share with any of `all`, by machine. It reads the files of all. */
  duplicates(asked: readonly Addressed[], all: readonly Addressed[]): Promise<ReadonlyMap<string, readonly ConfigProblem[]>>;
  /** The virtual IPs in the machine's files. Files that cannot be read have none. */
  virtualAddresses(machine: string): Promise<readonly string[]>;
  /** What an installation needs and the machine's declaration lacks. */
  undeclared(machine: string): readonly ("version" | "base" | "disk")[];
  /** Differences between `running` and the declared configuration. Contains no secret. */
  diff(machine: string, running: string, target?: Target): Promise<readonly string[]>;
  /** What an installation would do to the settings in `running`, apart from the installer, the disk and the versions of Kubernetes. */
  replacedSettings(machine: string, running: string, target?: Target): Promise<ReplacedSettings>;
  /** When the base file was last written, in milliseconds since the epoch; `undefined` if that is not known. */
  baseChangedAt(machine: string): Promise<number | undefined>;
  /** Like `diff`, for any configuration. `secrets` are the places where the two have other secrets of the cluster. */
  compare(wanted: string, running: string): { readonly lines: readonly string[]; readonly secrets: readonly string[] };
  /** What a change does at the next boot of this Talos version. */
  effects(wanted: string, running: string, version: string): ConfigEffects;
  /** Whether a configuration seals the key of any volume to the TPM. */
  sealsToTpm(config: string): boolean;
  /** What a configuration loses when STATE is wiped: its static addresses, and the volumes with a `lockToState` key. */
  needsOfState(config: string): { readonly addresses: readonly string[]; readonly volumes: readonly string[] };
  /** Hides the values of a configuration in a log line. */
  redact(message: string, config: string): string;
  /** A short hash of what a configuration means, whatever its comments and the order of its keys. */
  fingerprint(config: string): string;
  /**
   * Returns a running configuration with the image of one Kubernetes component set to another version, and nothing else changed. Upgrade
   * the components in the order of `talosctl upgrade-k8s`. Returns `undefined` if there is nothing to change.
   */
  withKubernetes(running: string, component: KubernetesComponent, version: string): string | undefined;
  /** The same change as a patch for `talosctl patch machineconfig`. It names only the image. */
  kubernetesPatch(running: string, component: KubernetesComponent, version: string): string | undefined;
  /** The version of a component that a running configuration names; `undefined` if it names none. */
  kubernetesVersion(running: string, component: KubernetesComponent): string | undefined;
  /** The image that a running configuration would name for a component in this version; `undefined` if the machine does not run it. */
  kubernetesImage(running: string, component: KubernetesComponent, version: string): string | undefined;
}

/** Keys of a configuration, without their values. */
export type ReplacedSettings = Readonly<Record<"dropped" | "changed" | "added", readonly string[]>>;

/** A machine of the inventory. */
export interface Addressed {
  readonly name: string;
  readonly node: string;
  readonly address?: string | undefined;
}

/** The effects of a change that a trial does not show. Contains no configuration value. */
export interface ConfigEffects {
  /** The changed settings that take effect only at boot, such as `cluster.etcd`. */
  readonly atBoot: readonly string[];
  readonly volumes: readonly VolumeChange[];
  /** False for a Talos version that is newer than Lightsout's list of such settings. */
  readonly isComplete: boolean;
}

/** A change after which Talos cannot open an existing volume. */
export interface VolumeChange {
  /** As Talos names it: `EPHEMERAL`, `u-data`. */
  readonly volume: string;
  readonly change: "encrypt" | "decrypt" | "replace-keys" | "filesystem";
}

export type KubernetesComponent = "kube-apiserver" | "kube-controller-manager" | "kube-scheduler" | "kube-proxy" | "kubelet";

/** The versions that a run installs. They override the current declaration. */
export type Target = Partial<Pick<Declared, "version" | "schematic" | "kubernetes">> & {
  /** The installer, if it keeps what the machine runs. */
  readonly image?: string;
  /** What is true of the running machine already, however its configuration says it. */
  readonly met?: readonly InstallFact[];
  /** Which copy of a followed machine is the base. Default `latest`. */
  readonly copy?: "latest" | "booted";
};

/** What Lightsout writes into a configuration so that an installation gives the declared machine. */
export type InstallFact = "hostname" | "installer" | "disk";

/** What lightsout.yaml says by name about a machine's system. For all else a machine keeps what it runs. */
export interface Stated {
  readonly schematic?: string | undefined;
  readonly extensions?: readonly string[] | undefined;
  /** A site's own installer, with `{version}` in its tag. */
  readonly installer?: string | undefined;
  readonly registry?: string | undefined;
  readonly platform?: string | undefined;
  readonly secureBoot?: boolean | undefined;
  readonly arch?: string | undefined;
}

export interface Rendered {
  readonly text: string;
  /** Labels and taints that the kubelet may not set on its own Node (NodeRestriction). They are set through the Kubernetes API. */
  readonly viaKubernetes: NodeSettings;
}

export interface NodeSettings {
  readonly labels: Readonly<Record<string, string>>;
  /** Taint key to `value:Effect`. */
  readonly taints: Readonly<Record<string, string>>;
}

export interface Declared {
  /** Talos version, with `v`: `v1.13.9`. */
  readonly version: string;
  /** Image Factory schematic: 64 hexadecimal digits. If none is stated, the empty one, which a blank machine gets. */
  readonly schematic: string;
  /** Official extensions of the schematic, if they are listed. */
  readonly extensions?: readonly string[];
  /** The installer of this schematic and version. */
  readonly installer: string;
  /** Which parts of that are declared, and are not merely defaults. Absent: the schematic, and what is not a default. */
  readonly stated?: Stated;
  /** Its base is its own configuration, not one that machines share. */
  readonly hasOwnBase?: true;
  /** Kubernetes version, with `v`. */
  readonly kubernetes?: string;
  /** The disk that Talos is installed on, identified by its own serial or WWID. */
  readonly disk?: { readonly serial: string } | { readonly wwid: string };
  readonly labels: Readonly<Record<string, string>>;
  /** Taint key to `value:Effect`. */
  readonly taints: Readonly<Record<string, string>>;
  /** An upgrade must succeed on one machine of a profile before the others with the same profile follow. */
  readonly profile: string;
  /** The installer of the machine's schematic in another version. */
  installerOf(version: string): string;
}

/** The machines with `talos.follow`, and what this Lightsout instance has saved of them. Only `save` handles a secret. */
export interface FollowedMachines {
  has(machine: string): boolean;
  /** Empty for a machine that does not follow, or that has never answered. */
  of(machine: string): Followed;
  noteSystem(machine: string, system: FollowedSystem): Promise<void>;
  /** Saves `text` as the latest copy, and deletes the copies that are no longer named. */
  save(machine: string, text: string, copies: SavedCopies): Promise<void>;
}

export type Followed = Partial<SavedCopies> & { readonly system?: FollowedSystem };

/** The versions that a machine last ran. A configuration may name an older installer, and an older copy older images. */
export interface FollowedSystem {
  readonly version: string;
  /** `null` for an image that no Image Factory has built. */
  readonly schematic: string | null;
  readonly kubernetes: Readonly<Partial<Record<KubernetesComponent, string>>>;
  /** The `copyIdOf` the configuration from which `kubernetes` was read. */
  readonly readFrom?: string;
}

export interface SavedCopies {
  readonly latest: SavedCopy;
  /** The last copy with which the machine has booted. */
  readonly booted?: SavedCopy;
}

/** Times are milliseconds since the epoch. */
export interface SavedCopy {
  readonly id: string;
  readonly savedAt: number;
  /** When the machine was last seen healthy with it, and in which boot. */
  readonly confirmedAt: number;
  readonly bootId: string;
}

export const copyIdOf = (text: string): string => hash("sha256", text).slice(0, 16);
