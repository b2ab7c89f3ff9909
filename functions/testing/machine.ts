import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { BootTarget } from "#adapters/power/port.ts";
import type { ActVerb } from "#events";
import type { BmcFaults, FakeOutlet, FakePod, HostFaults } from "./faults.ts";
import type { FakeFirmware } from "./firmware.ts";
import type { FakeGpus } from "./gpus.ts";
import type { FakeBootSequence } from "./misconfiguration.ts";
import type { FakeSickness } from "./sickness.ts";
import type { FakeSystem } from "./system.ts";

/** One simulated machine: its power, its operating system, its Node and its BMC. Its state changes by itself as time passes. */
export interface FakeMachine {
  readonly name: string;
  readonly facts: Machine;
  readonly bmc: BmcFaults;
  readonly host: HostFaults;
  /** The outlets that are configured for it. */
  readonly outlets: FakeOutlet[];
  readonly node: NodeMarks;
  readonly gpus: FakeGpus;
  readonly firmware: FakeFirmware;
  /** The faults that keep the machine from serving although it responds, and what fixes them. */
  readonly sickness: FakeSickness;
  /** How far Talos has booted, and which mistakes of its configuration are in effect. */
  readonly boot: FakeBootSequence;
  /** The contents of the machine's disks, and the system that is running. */
  readonly system: FakeSystem;
  /** The boot override for the next start, as the BMC keeps it. */
  override: { readonly target: BootTarget; readonly once: boolean; readonly uri?: string };
  /** Pods and volumes on it now. */
  pods: FakePod[];
  volumes: string[];
  /** Requests that reached the BMC or an outlet, in order. */
  readonly writes: readonly { readonly verb: ActVerb; readonly at: number; readonly run: string }[];
  /** How often each action was really carried out. */
  readonly did: Did;
  /** Safety violations: a message for each thing that happened but must never happen. */
  readonly violations: string[];
  /** The network boot permissions (arms) with which the machine has booted Talos from the network. */
  readonly armsUsed: Set<string>;
  /** The real state of the power. */
  power(): "on" | "off";
  /** Whether its operating system runs, has a configuration and reaches the cluster. */
  up(): boolean;
  /** Like `up`, but does not advance the simulation, so it may be called during a state change. */
  serves(): boolean;
  /** Whether a reboot or a shutdown hangs in an unmount. Talos has stopped the kubelet and etcd before that. */
  isStuck(): boolean;
  /** False if Talos has stopped etcd, or its configuration keeps etcd from starting. */
  canRunEtcd(): boolean;
  /** Whether it is up, and its kubelet runs. */
  reports(): boolean;
  /** When the kubelet last reported, on the monotonic clock; the current time while the kubelet is reporting. */
  lastReport(): number;
  /** Whether the kubelet's last report said Ready. */
  wasReady(): boolean;
  /** In which mode its Talos API answers, apart from faults; `undefined` while it cannot be reached. */
  answers(): "running" | "maintenance" | undefined;
  /** When the system of this boot has opened its Talos port or will open it, on the monotonic clock. */
  listensFrom(): number;
  /** When the machine was last up, on the monotonic clock; the current time while it is up. */
  lastUp(): number;
  /** The boot id that the cluster saw last. */
  bootID(): string;
  /** The real boot id. */
  kernel(): string;
  /** How long ago the machine's last boot began. */
  uptimeMs(): number;
  /** When each boot through the firmware began, on the monotonic clock. */
  readonly firmwareStarts?: readonly number[];
  /** Whether its Node is Ready. */
  isReady(): boolean;
  /** Makes the operating system hang: nothing answers, but the power stays on. */
  hang(): void;
  /** Makes the kernel panic, and restart the machine after its timeout. The power stays on. */
  panic(timeoutMs: number, how?: "firmware" | "kexec"): void;
  /** Cuts the machine off from the network; `false` reconnects it. */
  isolate(cut?: boolean): void;
  /** Switches the power in `inMs` milliseconds. `ours` means that Lightsout did it, and not somebody or something else. */
  press(to: "on" | "off", inMs?: number, ours?: boolean): void;
  /** Removes or restores the machine's outlet power. The machine's outlets call this. */
  feed(hasMains: boolean, ours?: boolean): void;
  /** Whether the BMC has outlet power, and has finished starting since the power returned. */
  bmcRuns(): boolean;
  /** Records a request that has reached the BMC. */
  take(verb: ActVerb, run: string): void;
  /** Asks the operating system to shut down. */
  shutDown(ours?: boolean): void;
  /** Shuts down or reboots Talos because of an action of Lightsout. `before` runs just before Talos goes down. */
  goDown(ending: "kexec" | "firmware" | "off", before?: () => void): void;
  /** Gives a configuration to Talos in maintenance mode, which then installs itself. */
  install(configuration: string): void;
  /** The last requested power state that has not taken effect yet, if it will within `withinMs`; otherwise `undefined`. */
  asked(withinMs?: number): "on" | "off" | undefined;
}

export interface Did {
  on: number;
  off: number;
  cordon: number;
  uncordon: number;
  taint: number;
  untaint: number;
  drain: number;
  /** The counters from here to `etcdRemove` count the actions of Lightsout that Talos has carried out. */
  reboot: number;
  shutdown: number;
  reset: number;
  upgrade: number;
  rollback: number;
  apply: number;
  bootstrap: number;
  etcdRemove: number;
  /** How often Talos was wiped from the machine's disk (`wipe`) and installed on it (`install`), no matter by whom. */
  wipe: number;
  install: number;
  /** How often missing labels or taints were set, and how often a serving certificate was approved. */
  settle: number;
  approve: number;
}

/** The counters of a machine to which nothing was done. */
export const nothingDone = (): Did => ({
  ...{ on: 0, off: 0, cordon: 0, uncordon: 0, taint: 0, untaint: 0, drain: 0 },
  ...{ reboot: 0, shutdown: 0, reset: 0, upgrade: 0, rollback: 0, apply: 0, bootstrap: 0, etcdRemove: 0 },
  ...{ wipe: 0, install: 0, settle: 0, approve: 0 },
});

/** What operators and programs have set on a fake machine's Node. */
export interface NodeMarks {
  exists: boolean;
  /** How often Lightsout has deleted the Node. Each new Node has a different uid. */
  deletions: number;
  /** False for a restored Node until its kubelet is up. */
  reported: boolean;
  /** The uuid that the Node reports, if it is not the one in the inventory. */
  systemUUID: string | undefined;
  providerId: string | undefined;
  unschedulable: boolean;
  cordonedBy: string | undefined;
  taintedAt: number | undefined;
  hold: NodeView["hold"];
  workMarks?: NodeView["workMarks"];
  /** The conditions that other programs have set to True. */
  conditions?: NodeView["conditions"];
  labels: Record<string, string>;
  /** Key to `value:Effect`, without the out-of-service taint, which `taintedAt` records. */
  taints: Record<string, string>;
}

/** The marks of a Node that a kubelet has just registered. */
export const unmarked = () => ({
  providerId: undefined,
  unschedulable: false,
  cordonedBy: undefined,
  taintedAt: undefined,
  hold: undefined,
  workMarks: undefined,
  conditions: undefined,
  labels: {},
  taints: {},
});

/** The inventory's entry for the machine with this number: a default worker, except for what is given. */
export function factsOf(given: Partial<Machine> & { readonly name: string }, number: number): Machine {
  const hex = number.toString(16).padStart(2, "0");
  return {
    uuid: `4c4c4544-0033-4a10-8051-c7c04f5a32${hex}`,
    serial: `SN7K3Q${hex}`,
    macs: [`52:54:00:00:00:${hex}`],
    role: "worker",
    pool: "workers",
    domains: [],
    bmc: { kind: "redfish", address: `10.0.1.${number}` },
    node: given.name,
    gpus: 0,
    bootTime: "60s",
    offFor: "10s",
    trust: "auto",
    disposable: false,
    pet: false,
    carriesLightsout: false,
    foundOff: "ask",
    ...given,
  };
}

const podsGoneMs = 3000;
const detachMs = 6000;

const outlastsTaint = (pod: FakePod): boolean => Boolean(pod.daemonSet || pod.mirror || pod.toleratesOutOfService);

/** Whether the out-of-service taint has marked the pod for deletion. */
export const isEvictedByTaint = ({ node }: FakeMachine, pod: FakePod): boolean => node.taintedAt !== undefined && !outlastsTaint(pod);

/** Whether the volume is mounted by a pod that stays in spite of the out-of-service taint. */
export const staysAttached = ({ pods }: FakeMachine, volume: string): boolean =>
  pods.some((pod) => outlastsTaint(pod) && pod.volumes?.includes(volume));

export const canDetach = ({ host }: FakeMachine): boolean => !host.volumesStuck && !host.detachNeverBegins;

/** Whether the detach of a volume has begun and is stuck. A healthy detach takes no time once it has begun. */
export const isDetaching = ({ host, pods }: FakeMachine, volume: string): boolean =>
  host.volumesStuck && !host.detachNeverBegins && !pods.some((pod) => pod.volumes?.includes(volume));

/** Removes the pods and volumes of a silent machine that has the out-of-service taint, as Kubernetes does. */
export function forceDetach(machine: FakeMachine, now: number): void {
  const { taintedAt } = machine.node;
  if (taintedAt === undefined) return;
  if (now >= taintedAt + podsGoneMs) machine.pods = machine.pods.filter(outlastsTaint);
  if (now >= taintedAt + detachMs && canDetach(machine))
    machine.volumes = machine.volumes.filter((volume) => staysAttached(machine, volume));
}
