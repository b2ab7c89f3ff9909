import type { Duration, Rate, RepairLevel } from "#events";
import type { Check } from "../checks/port.ts";
import type { Capability } from "../power/port.ts";

/** The machines in `lightsout.yaml`. Read-only: a reload replaces the whole inventory. */
export interface Inventory {
  readonly site: string;
  /** The machines of the cluster. Hypervisors are not among them, but `machine` and `has` know their names. */
  machines(): readonly Machine[];
  /** The machines with `role: hypervisor`. */
  hypervisors?(): readonly Machine[];
  /** Throws `LO_UNKNOWN_MACHINE` with the most similar known names. */
  machine(name: string): Machine;
  has(name: string): boolean;
  /** The machine whose Kubernetes Node has this name. */
  byNode(node: string): Machine | undefined;
  /** How long a silent machine gets to come back by itself: as written, or else as learned from its boots. */
  patience(name: string): Duration;
  /** Brings what `patience` has learned about the machine up to date. Returns false if its patience is written. */
  learnPatience?(name: string): Promise<boolean>;
}

export type Role = "worker" | "control-plane";
export type Trust = "observe" | "ask" | "auto";

export interface Machine {
  readonly name: string;
  /** SMBIOS uuid, lower case with dashes. */
  readonly uuid?: string;
  readonly serial?: string;
  readonly macs: readonly string[];
  /** Its role in the cluster. A hypervisor has none, and reads `worker` here. */
  readonly role: Role;
  /** Present with `role: hypervisor`: the machine runs VMs, and is no Kubernetes Node. `node` is its name in Proxmox. */
  readonly hypervisor?: { readonly node: string };
  readonly pool: string;
  /** Failure domains that the machine shares with others: switch, PDU. The storm guard counts the losses in each. */
  readonly domains: readonly string[];
  readonly rack?: string;
  /** Absent for a machine without out-of-band control. Lightsout then says what it cannot prove, and does not guess. */
  readonly bmc?: {
    readonly kind: string;
    readonly address: string;
    readonly port?: number;
    /** The most that a device of this kind can do. `Power.capabilities` reads what this one can. */
    readonly can?: readonly Capability[];
  };
  /** The outlets that feed it, each with its `Outlet.name`. Absent if none is configured. `isUnmetered`: it is known to have no meter. */
  readonly mains?: readonly { readonly kind: string; readonly name: string; readonly isUnmetered?: true }[];
  /** Kubernetes Node name. */
  readonly node: string;
  /** Address of the Talos API and the kubelet, if given. */
  readonly address?: string;
  /** What proves its return if it has no Node: `ping://host`, `tcp://host:port`, or an HTTP URL. */
  readonly alive?: string;
  readonly gpus: number;
  /** Absent if faults of its GPUs are only reported. */
  readonly gpuFaults?: GpuFaults;
  /** How far Lightsout goes by itself when the machine is sick. Absent if that is only reported. */
  readonly repair?: RepairLevel;
  /** The site's own proof that it works. Absent if there is none. */
  readonly checks?: readonly Check[];
  /** The entries of `defaults`, its pool and itself, in this order. Absent if there is none. */
  readonly firmware?: readonly DeclaredFirmware[];
  /** Its upgrades restart it through the firmware, not by kexec. */
  readonly coldUpgrade?: true;
  /** It is cut early also while it restarts by itself, so that its pods do not wait for its POST. */
  readonly cutRestarting?: true;
  /** Its stateless pods are evicted when it has been silent for this long. Absent: they wait for the recovery. */
  readonly evictAfter?: Duration;
  /** Its serial console is recorded for crash evidence. */
  readonly recordConsole?: true;
  /** Expected time from power on to Ready. */
  readonly bootTime: Duration;
  /** How long a power cycle keeps the machine off, at least: GPUs and power supplies hold their charge for seconds. */
  readonly offFor: Duration;
  readonly trust: Trust;
  /** May be wiped without asking. */
  readonly disposable: boolean;
  /** Declared irreplaceable: disruptive actions need approval. */
  readonly pet: boolean;
  /** The most that it draws, in watts, as declared. */
  readonly watts?: number;
  /** Runs the event store or this process. Lightsout never disrupts it unless an operator confirms the machine by name. */
  readonly carriesLightsout: boolean;
  /** What to do when the machine is off and Lightsout did not switch it off: `ask` (default), or `power-on` after a proven power loss. */
  readonly foundOff: "ask" | "power-on";
}

/** One entry of `firmware:` in `lightsout.yaml`. */
export interface DeclaredFirmware {
  /** The only model that it applies to. An entry with an image has one. */
  readonly model?: string;
  readonly bios?: DeclaredVersion;
  readonly bmc?: DeclaredVersion;
  readonly settings?: Readonly<Record<string, string>>;
}

/** The version that a BIOS or a BMC should run. Without an image, another version is only reported. */
export interface DeclaredVersion {
  readonly version: string;
  readonly image?: { readonly file: string; readonly sha256: string };
}

/** How a machine with a faulty GPU is repaired. The keys are those of `gpuFaults:` in `lightsout.yaml`. */
export interface GpuFaults {
  readonly upTo: "reboot" | "cold-cycle" | "mains";
  readonly wait: Duration;
  readonly soak: Duration;
  readonly lemon: Rate;
}

export const gpuFaultDefaults: Omit<GpuFaults, "upTo"> = { wait: "30m", soak: "10m", lemon: "3/30d" };

/** A pool, a rack, or the part of a pool that stands in a rack. Without either, it is the whole site. */
interface Group {
  readonly pool?: string | undefined;
  readonly rack?: string | undefined;
}

/** Returns a filter for the machines of a group. */
export const isIn =
  ({ pool, rack }: Group) =>
  (machine: Group): boolean =>
    (pool === undefined || machine.pool === pool) && (rack === undefined || machine.rack === rack);

/** The declared hypervisors. */
export const hypervisorsIn = (inventory: Inventory): readonly Machine[] => inventory.hypervisors?.() ?? [];

/** The machines of the cluster, and then the hypervisors. */
export function allMachines(inventory: Inventory): readonly Machine[] {
  const hypervisors = hypervisorsIn(inventory);
  return hypervisors.length === 0 ? inventory.machines() : [...inventory.machines(), ...hypervisors];
}

/**
 * The declared hypervisor of a VM that Proxmox reports on `node`. Lone hosts often share a name, and are then told apart by the VM's
 * `bmc.address`. `undefined` if none is declared, or if it could be several.
 */
export function hypervisorOf(inventory: Inventory, vm: Machine, node: string): Machine | undefined {
  const named = hypervisorsIn(inventory).filter(({ hypervisor }) => hypervisor?.node === node.toLowerCase());
  return named.length === 1 ? named[0] : named.find(({ address }) => address !== undefined && address === vm.bmc?.address);
}

/** The named machines, each once and in the given order; all machines without `names`. Throws `LO_UNKNOWN_MACHINE`. */
export const machinesNamed = (inventory: Inventory, names: readonly string[] | undefined): readonly Machine[] =>
  names ? [...new Set(names)].map((name) => inventory.machine(name)) : inventory.machines();

/** Returns a function that finds a machine by its name. It returns `undefined` for a name that the inventory lacks. */
export const finderOf =
  (inventory: Inventory) =>
  (name: string): Machine | undefined =>
    inventory.has(name) ? inventory.machine(name) : undefined;
