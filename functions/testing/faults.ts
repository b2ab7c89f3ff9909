import type { ServingRequest } from "#adapters/cluster/port.ts";
import type { TalosDevice } from "#adapters/os/port.ts";
import type { Activity, BmcIdentity, BootSignalKind, LogEntry, PowerStatus } from "#adapters/power/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import type { ActVerb } from "#events";
import type { OldFakeApi } from "../compat/deprecated.ts";

/** The API of the fake cluster. Everything may be changed at any time. */
export interface FakeApi extends OldFakeApi {
  /** If false, every call fails, and watchers are notified. */
  reachable: boolean;
  /** How often watchers are notified of changes. Default 1 s. */
  watchMs: number;
  /** How long a drain takes when nothing blocks it. Default 20 s. */
  drainMs: number;
  /** The cluster lacks the admission policy for GPU pods, so a taint has to keep them off a Node. */
  lacksGpuPolicy?: boolean;
  /** Lightsout may not read ReplicaSets and Deployments. */
  hidesOwners?: boolean;
  /** How checks end. Default: they pass. */
  checks?: FakeChecks;
  /** The Kubernetes Events that were written for Nodes. */
  readonly reports: { readonly machine: string; readonly reason: string; readonly message: string }[];
  /** Nodes become Ready only when pods have a network: after manifests were applied, or when `hasCni` is set. Default false. */
  needsCni: boolean;
  hasCni: boolean;
  /** The manifests that were applied. */
  readonly applied: string[];
  /** What `cluster.load` returns. Default: nothing, so the pods of every machine fit elsewhere. */
  load: Load;
  /** While it is not `reachable`, it answers 429 instead of nothing. */
  isBusy?: boolean;
  /** A Node that is Unknown has `readySince`, as in a real cluster. Default false. */
  datesUnknownNodes?: boolean;
  /** Pending requests for kubelet serving certificates. `approved` holds the names of the approved ones. */
  requests: ServingRequest[];
  readonly approved: string[];
}

/** How the checks of the fake cluster end, and the Jobs that they have created. Without an entry a check passes. */
export interface FakeChecks {
  /** What is wrong, by the name of a check, or by `<check> <machine>` for one machine. */
  readonly failing: Map<string, string>;
  /** How long a Job runs. Default 30 s. */
  jobMs: number;
  /** Creating a Job is refused, as without the right. */
  refusesJobs?: boolean;
  /** Why the pods of Jobs stay Pending, such as `ImagePullBackOff`. */
  pending?: string | undefined;
  /** Every Job that was ever created. */
  readonly jobs: FakeJob[];
}

interface FakeJob {
  readonly name: string;
  readonly check: string;
  readonly machine: string;
  /** When it was created, on the monotonic clock, and whether its Node was cordoned then. */
  readonly at: number;
  readonly wasCordoned: boolean;
  isRemoved: boolean;
}

/** How a fake BMC behaves. Everything may be changed at any time. */
export interface BmcFaults {
  /** Milliseconds from an accepted request to its effect. Default 2 s. */
  latencyMs: number;
  /** Milliseconds until a read is answered, and until a write is accepted. Default 0. */
  answerMs: number;
  /** Answers neither reads nor writes; nothing reaches it. */
  silent: boolean;
  /** Answers nothing but a request to restart, which ends this unless it is `broken`. */
  hung?: boolean;
  /** It stays `silent` when its mains are cut and return. Default false: that revives it. */
  broken: boolean;
  /** From the return of mains until it answers. Default 60 s. */
  startMs: number;
  /** Does not answer for this many milliseconds after each accepted request. Default 0. */
  silentAfterMs: number;
  /** Requests are carried out, but their responses are lost. */
  losesAnswers: boolean;
  /** This many requests are accepted but have no effect. */
  ignores: number;
  /** This many requests never reach the BMC. */
  unreachable: number;
  /** Reports the requested power state at once, before the power has changed. */
  reportsEarly: boolean;
  /** With `reportsEarly`: at most this long before the power changes. */
  earlyMs?: number;
  /** Reports `PoweringOff` or `PoweringOn` until the power has changed. */
  transitional: boolean;
  /** It is a KVM whose wire to the power LED is loose: a silent machine seems off, and `on` presses a button that toggles. */
  looseLed: boolean;
  /** The power state that it reports instead of the real one. */
  reads: PowerStatus | undefined;
  /** The identity that it reports; default the one in the inventory. */
  identity: Partial<BmcIdentity>;
  activity: Activity;
  /** The signal that moves `delayMs` after a start through the firmware. A stage returns when the firmware is done. Default: none. */
  bootSignal?: { readonly kind: BootSignalKind; readonly delayMs?: number; readonly bmcStartedAt?: number } | undefined;
  /** Its last reset also changes when the machine restarts through the firmware with the power on, as after a watchdog. Default false. */
  reportsResets?: boolean;
  /** This many boot overrides are accepted but not kept. */
  forgetsOverrides: number;
  log: LogEntry[];
  /** Refuses every request as busy, without effect, until this time on the monotonic clock. Reads are answered. */
  busyUntil?: number | undefined;
  /** Is busy in the same way for this many milliseconds after each accepted request, as an iDRAC10 is after a power-off. */
  busyAfterMs?: number | undefined;
  /** Refuses a request with the error that this returns, before anything is done. */
  refuses: (verb: ActVerb) => Error | undefined;
}

/** How the fake host behind a BMC behaves. Everything may be changed at any time. */
export interface HostFaults {
  /** From power on to the kubelet's first report. Half of it is the firmware, which kexec skips. Default 30 s. */
  bootMs: number;
  /** From the kubelet's first report to Ready. Default 5 s. */
  readyMs: number;
  /** How long the operating system takes to shut down when asked. Default 10 s. */
  shutdownMs: number;
  /** The machine never comes up after it is powered on. */
  neverBoots: boolean;
  /** What its firmware does when mains return: start, stay off, or return to the state from before. Default `on`. */
  whenMainsReturn: "on" | "off" | "last";
  /** It has a power supply that none of the outlets feeds. */
  hasOtherSupply: boolean;
  /** How many GPUs are missing. Default 0. */
  gpusMissing: number;
  /** The memory that its Node reports, in bytes. Default: it reports none. */
  memory?: number;
  /** The cores and the extended resources that its Node reports. Default: none. */
  cores?: number;
  resources?: Record<string, number>;
  /** The ports that its Talos reports. Default: none. */
  links?: TalosDevice[];
  rdmaPorts?: TalosDevice[];
  /** From Ready until the Node offers its GPUs. With a real kubelet that takes some seconds. Default 0. */
  gpusLateMs?: number;
  /** A DRA driver offers its GPUs, and no device plugin. */
  hasDra?: boolean;
  /** The Node reports that it is not ready, for this reason. */
  sick: string | undefined;
  /** The kubelet still reports, but no longer renews its lease. */
  leaseStuck: boolean;
  /** The duration of its lease, which the kubelet renews after a quarter of that. Default 40. */
  leaseSeconds?: number;
  /** The kubelet answers requests, whatever state the Node shows. */
  kubeletAnswers: boolean;
  /** Lightsout has no route to the machine. The cluster and the BMC are not affected. */
  isUnrouted?: boolean;
  /** Volumes stay attached in spite of the out-of-service taint. */
  volumesStuck: boolean;
  /** What it draws while it is off, on without pods, and on with pods. Default 6, 180 and 420 W. */
  watts: { standby: number; idle: number; busy: number };
}

/** One simulated outlet. Everything may be changed at any time. */
export interface FakeOutlet {
  readonly name: string;
  /** The machine whose cord is in it. Default: the machine for which it is configured. */
  feeds: string | undefined;
  deviceId: string | undefined;
  hasMeter: boolean;
  /** Answers neither reads nor writes; nothing reaches it. */
  silent: boolean;
  /** Requests are carried out, but their responses are lost. */
  losesAnswers: boolean;
  /** This many requests are accepted but have no effect. */
  ignores: number;
  /** Its state cannot be read while it is off, as with a script that exits with the wrong code. */
  isUnreadableWhileOff?: boolean;
  /** Refuses to switch as busy, without effect, until this time on the monotonic clock. */
  busyUntil?: number | undefined;
  /** Its relay is welded: it reports what it was told, and delivers power all the same. */
  welded: boolean;
  /** Reports `unknown` until it is switched again. */
  unsure: boolean;
  /** Its last report is an old `off`, whatever it is now. That ends when it switches. */
  oldOff?: boolean;
  /** The position of its switch. */
  isOn(): boolean;
  /** Switches it, as its button does. `ours` means that Lightsout did it. */
  press(to: "on" | "off", ours?: boolean): void;
}

/** One pod on a fake machine. */
export interface FakePod {
  readonly name: string;
  readonly namespace?: string;
  readonly owner?: string;
  readonly daemonSet?: boolean;
  /** The pod of a DaemonSet is not Ready although its Node is. */
  readonly notReady?: boolean;
  readonly mirror?: boolean;
  readonly irreplaceable?: "unmanaged" | "local-volume" | "pet";
  /** It only serves its own machine, as Longhorn's instance manager does. */
  readonly ofMachine?: boolean;
  readonly hostPath?: boolean;
  /** It uses a PersistentVolumeClaim. */
  readonly hasClaims?: boolean;
  readonly risk?: "gpu" | "privileged" | "pinned";
  readonly toleratesOutOfService?: boolean;
  /** Those of its machine's `volumes` that it mounts. */
  readonly volumes?: readonly string[];
  /** When it arrived on the machine, ISO 8601. Default: unknown. */
  readonly since?: string;
  /** The PodDisruptionBudget that blocks the pod's eviction. */
  readonly blockedBy?: string;
  /** It is marked for deletion and its containers have ended, but it stays until the test removes it, as with a volume that is busy. */
  readonly terminating?: boolean;
  /** What is special about its Deployment or ReplicaSet: it has the strategy Recreate, or cannot be read. */
  readonly controller?: "recreate" | "unreadable";
  /** It was evicted, and stays marked for deletion until its kubelet confirms that, or its Node is tainted out of service. */
  readonly evicted?: boolean;
}

export const healthyBmc = (): BmcFaults => ({
  latencyMs: 2000,
  answerMs: 0,
  silent: false,
  broken: false,
  startMs: 60_000,
  silentAfterMs: 0,
  losesAnswers: false,
  ignores: 0,
  unreachable: 0,
  reportsEarly: false,
  transitional: false,
  looseLed: false,
  reads: undefined,
  identity: {},
  activity: { firmwareUpdate: false, raw: "idle" },
  forgetsOverrides: 0,
  log: [],
  refuses: () => undefined,
});

export const healthyHost = (): HostFaults => ({
  bootMs: 30_000,
  readyMs: 5000,
  shutdownMs: 10_000,
  neverBoots: false,
  whenMainsReturn: "on",
  hasOtherSupply: false,
  gpusMissing: 0,
  sick: undefined,
  leaseStuck: false,
  kubeletAnswers: false,
  volumesStuck: false,
  watts: { standby: 6, idle: 180, busy: 420 },
});

/**
 * Creates an API that answers.
 *
 * @param able whether there is a cluster that can answer
 */
export function createFakeApi(able: () => boolean): Omit<FakeApi, keyof OldFakeApi> {
  let reachable = true;
  return {
    get reachable() {
      return reachable && able();
    },
    set reachable(set) {
      reachable = set;
    },
    watchMs: 1000,
    drainMs: 20_000,
    reports: [],
    needsCni: false,
    hasCni: false,
    applied: [],
    load: { pending: [], nodes: new Map() },
    requests: [],
    approved: [],
  };
}
