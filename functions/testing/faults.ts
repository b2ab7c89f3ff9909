import type { ServingRequest } from "#adapters/cluster/port.ts";
import type { TalosDevice } from "#adapters/os/port.ts";
import type { Activity, BmcIdentity, BootSignalKind, LogEntry, PowerStatus } from "#adapters/power/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import type { ActVerb } from "#events";
import type { OldFakeApi } from "../deprecated.ts";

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
  /** Lightsout may not read the controllers of pods, such as Deployments and Jobs. */
  hidesOwners?: boolean;
  /** `spec.replicas` by `namespace/Kind/name`. Default: a Deployment, ReplicaSet or StatefulSet wants as many pods as it has. */
  desiredReplicas?: Readonly<Record<string, number>>;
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
  /** While `reachable` is false, the API responds with HTTP 429 instead of refusing connections. */
  isBusy?: boolean;
  /** A Node that is Unknown has `readySince`, as in a real cluster. Default false. */
  datesUnknownNodes?: boolean;
  /** Pods are evicted when their Node has been Unknown for five minutes, as in a real cluster. Default false. */
  evictsUnreachable?: boolean;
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
  /** The API refuses to create Jobs, as if Lightsout lacked the permission. */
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
  /** When the Job was created, on the monotonic clock. `wasCordoned` says whether its Node was cordoned then. */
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
  /** The BMC answers only a request to restart it. The restart ends the hang, unless the BMC is `broken`. */
  hung?: boolean;
  /** The BMC stays `silent` or `hung` after its outlets are power-cycled. Default false: the power cycle revives the BMC. */
  broken: boolean;
  /** How long the BMC takes to respond after its outlets are turned on. Default 60 s. */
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
  /** Limits `reportsEarly`: the new state is reported at most this many milliseconds before the power changes. */
  earlyMs?: number;
  /** Reports `PoweringOff` or `PoweringOn` until the power has changed. */
  transitional: boolean;
  /**
   * The BMC is a KVM with a loose wire to the power LED: an unresponsive machine seems off, and `on` presses the power button, which
   * toggles the power.
   */
  looseLed: boolean;
  /** The power state that the BMC reports instead of the real one. */
  reads: PowerStatus | undefined;
  /** The identity that the BMC reports. Default: the identity in the inventory. */
  identity: Partial<BmcIdentity>;
  activity: Activity;
  /**
   * The boot signal, which changes `delayMs` after a boot through the firmware. A signal of the kind `stage` changes back when the firmware
   * has finished. Default: none.
   */
  bootSignal?: { readonly kind: BootSignalKind; readonly delayMs?: number; readonly bmcStartedAt?: number } | undefined;
  /**
   * The BMC's `lastReset` value also changes when the machine restarts through the firmware with the power on, as after a watchdog reset.
   * Default false.
   */
  reportsResets?: boolean;
  /** This many boot overrides are accepted but not kept. */
  forgetsOverrides: number;
  log: LogEntry[];
  /** Refuses every request as busy, without effect, until this time on the monotonic clock. Reads are answered. */
  busyUntil?: number | undefined;
  /**
   * The BMC is busy, as with `busyUntil`, for this many milliseconds after each accepted request. An iDRAC10 does that after a power-off.
   */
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
  /** What the firmware does when outlet power returns: power on, stay off, or restore the previous state. Default `on`. */
  whenMainsReturn: "on" | "off" | "last";
  /** The machine has a power supply that is not connected to any of the outlets. */
  hasOtherSupply: boolean;
  /** How many GPUs are missing. Default 0. */
  gpusMissing: number;
  /** The memory that its Node reports, in bytes. Default: it reports none. */
  memory?: number;
  /** The cores and the extended resources that its Node reports. Default: none. */
  cores?: number;
  resources?: Record<string, number>;
  /** The network links and the RDMA ports that the machine's Talos reports. Default: none. */
  links?: TalosDevice[];
  rdmaPorts?: TalosDevice[];
  /** From Ready until the Node offers its GPUs. With a real kubelet that takes some seconds. Default 0. */
  gpusLateMs?: number;
  /** The machine's GPUs are offered by a DRA driver instead of a device plugin. */
  hasDra?: boolean;
  /** The Node reports that it is not ready, for this reason. */
  sick: string | undefined;
  /** The kubelet still reports, but no longer renews its lease. */
  leaseStuck: boolean;
  /** The duration of the Node's lease. The kubelet renews the lease after a quarter of this time. Default 40. */
  leaseSeconds?: number;
  /** The kubelet answers requests, whatever state the Node shows. */
  kubeletAnswers: boolean;
  /** Lightsout has no route to the machine. The cluster and the BMC are not affected. */
  isUnrouted?: boolean;
  /** Volumes stay attached in spite of a drain or the out-of-service taint: their detach begins, but does not finish. */
  volumesStuck: boolean;
  /** Kubernetes does not even begin to detach the volumes, as when its controller manager is down. */
  detachNeverBegins?: boolean;
  /** The machine's power draw while it is off, on without pods, and on with pods. Default 6, 180 and 420 W. */
  watts: { standby: number; idle: number; busy: number };
}

/** One simulated outlet. Everything may be changed at any time. */
export interface FakeOutlet {
  readonly name: string;
  /** The machine that is plugged into the outlet. Default: the machine for which the outlet is configured. */
  feeds: string | undefined;
  deviceId: string | undefined;
  hasMeter: boolean;
  /** Answers neither reads nor writes; nothing reaches it. */
  silent: boolean;
  /** Requests are carried out, but their responses are lost. */
  losesAnswers: boolean;
  /** This many requests are accepted but have no effect. */
  ignores: number;
  /** The outlet's state cannot be read while it is off, as with a script that exits with the wrong code. */
  isUnreadableWhileOff?: boolean;
  /** Refuses to switch as busy, without effect, until this time on the monotonic clock. */
  busyUntil?: number | undefined;
  /** The relay is welded shut: the outlet reports the requested state, but always delivers power. */
  welded: boolean;
  /** Reports `unknown` until it is switched again. */
  unsure: boolean;
  /** The outlet's last report is a stale `off`, whatever its real state. This ends when the outlet is switched on, or from on to off. */
  oldOff?: boolean;
  /** Whether the outlet is switched on. */
  isOn(): boolean;
  /** Switches the outlet, as its button does. `ours` means that Lightsout did it. */
  press(to: "on" | "off", ours?: boolean): void;
}

/** One pod on a fake machine. */
export interface FakePod {
  readonly name: string;
  readonly namespace?: string;
  readonly owner?: string;
  readonly daemonSet?: boolean;
  /**
   * A shutdown leaves this DaemonSet pod Failed, until it is evicted or `backoffMs` has passed. Each further shutdown doubles the backoff, up
   * to 15 minutes. With `isCni`, the Node is not Ready after its boot until the pod runs again.
   */
  readonly failsAtShutdown?: { readonly backoffMs: number; readonly isCni?: boolean };
  /** The pod is not Ready although its Node is. A GPU pod then counts as crashed. */
  readonly notReady?: boolean;
  readonly mirror?: boolean;
  readonly irreplaceable?: "unmanaged" | "local-volume" | "pet";
  /** The pod is annotated `cluster-autoscaler.kubernetes.io/safe-to-evict: "false"`. */
  readonly notSafeToEvict?: boolean;
  /** The pod only serves its own machine, as Longhorn's instance manager does. */
  readonly ofMachine?: boolean;
  readonly hostPath?: boolean;
  /** It uses a PersistentVolumeClaim. */
  readonly hasClaims?: boolean;
  readonly risk?: "gpu" | "privileged" | "pinned";
  readonly toleratesOutOfService?: boolean;
  /** The entries of the machine's `volumes` that the pod mounts. */
  readonly volumes?: readonly string[];
  /** When the pod arrived on the machine, in ISO 8601. Default: unknown. */
  readonly since?: string;
  /** The PodDisruptionBudget that blocks the pod's eviction. */
  readonly blockedBy?: string;
  /** The pod is marked for deletion and its containers have ended, but it stays until the test removes it, as with a busy volume. */
  readonly terminating?: boolean;
  /** What is special about the pod's Deployment or ReplicaSet: it has the strategy Recreate, or cannot be read. */
  readonly controller?: "recreate" | "unreadable";
  /** For the pod of a Job. Default: the Job retries, and replaces a pod that is still terminating. */
  readonly job?: { readonly waitsForEnd: boolean; readonly retries?: boolean };
  /** A setting that forbids an early eviction. With `toleration`, the pod tolerates an unreachable Node forever. */
  readonly staysFor?: "toleration" | "fixed-address" | "no-surge";
  /**
   * The pod was evicted. It stays marked for deletion until its kubelet confirms the deletion, or its Node gets the out-of-service taint.
   */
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
