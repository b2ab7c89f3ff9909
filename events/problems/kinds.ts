// Every kind of problem, and how it relates to the others. A kind is the first part of an entry's id and a metric label: never rename one.

/** How problems of one kind are merged with others. A kind without traits stands alone. */
export interface KindTraits<Kind extends string = ProblemKind> {
  /**
   * Which diagnoses of its machines belong in this problem, and get no entry of their own: all of them, those that say only that the
   * machine is down, missing GPUs, or an unhealthy etcd member.
   */
  readonly covers?: "any-diagnosis" | "down" | "missing-gpus" | "etcd";
  /**
   * The kinds that are only symptoms of this one. A symptom is left out while problems that are at least as severe name all its machines.
   * A problem without machines is about the whole site: it explains symptoms on any machine, and a cause on any machine explains it.
   */
  readonly explains?: readonly Kind[];
  /** Its symptoms are expected, so it explains them even if they are more severe. */
  readonly isHarmless?: true;
  /** Its own text does not say that the machine is down, or off, so even that diagnosis is added. */
  readonly omits?: "down" | "off";
  /** Every machine that it names is down, whatever the store's records say. */
  readonly isOutage?: true;
  /** It reports an outage if one of its machines is down, although it covers no diagnosis. */
  readonly mayBeOutage?: true;
  /** It takes the place of a sick machine's own problem, and is no less urgent. */
  readonly inheritsUrgency?: true;
  /** The work that `power on` finishes once the machine serves. */
  readonly unfinished?: "cleanup" | "request";
  /** Its advice comes from `nextAction`, which has already considered the diagnosis. */
  readonly hasNextAction?: true;
  /** It says what a run waits for, not what is wrong with the machine. Its own advice stays first. */
  readonly isWait?: true;
  /** It is expected after a person has said to leave the machine alone, so it does not alert that person again. */
  readonly followsDecline?: true;
  /** Its delay must pass for one and the same machine, because brief faults of different machines overlap in a large fleet. */
  readonly isDelayedPerMachine?: true;
  /** Work on a machine that is out for repair causes it, so it is news while nothing depends on that machine. */
  readonly duringRepair?: "expected" | "expected-while-down";
}

const outage = { covers: "any-diagnosis" } as const;
const ofMachine = { ...outage, hasNextAction: true } as const;
const wait = { ...outage, isWait: true } as const;

const ofWork = { duringRepair: "expected" } as const;
const ofShutdown = { duringRepair: "expected-while-down" } as const;

const kinds = {
  // Machines that do not serve
  lost: { ...ofWork, ...ofMachine, followsDecline: true },
  off: { ...ofWork, ...ofMachine, followsDecline: true },
  cut: { ...ofMachine, followsDecline: true },
  "control-plane": { ...ofWork, ...ofMachine, omits: "off", followsDecline: true },
  quarantine: { ...ofMachine, omits: "down", explains: ["check-failed"] },
  "false-proof": { ...outage, explains: ["quarantine"] },
  "old-etcd": outage,
  node: outage,
  before: outage,
  storm: { ...outage, isOutage: true },
  "host-down": {
    ...ofMachine,
    followsDecline: true,
    explains: ["lost", "off", "down", "control-plane", "late-lease", "bmc", "bmc-lost", "outlets", "outlets-lost", "baseline-unread"],
  },
  blackout: {
    covers: "down",
    isOutage: true,
    isHarmless: true,
    // biome-ignore format: one line for each kind would fill a screen
    explains: [
      "lost", "off", "down", "before", "control-plane", "storm", "late-lease", "unprotected", "quorum", "capacity",
      "host-down", "bmc", "bmc-lost", "outlets", "outlets-lost", "baseline-unread", "gpus-unread",
      "cluster", "cluster-unstable", "etcd", "etcd-member", "etcd-unread", "api-server", "static-pod", "static-pods-unread",
    ],
  },
  "late-lease": { ...ofWork, covers: "down", isOutage: true },
  down: { ...ofWork, followsDecline: true, mayBeOutage: true },
  "cordoned-down": { followsDecline: true, mayBeOutage: true },
  hypervisor: { followsDecline: true },
  sick: { mayBeOutage: true },

  // Workloads of failed machines
  "workload-stuck": {},
  "second-writer": {},

  // Patterns in past outages
  "repeat-offender": {},
  "shared-outages": {},

  // Faults that people live with
  accepted: {},

  // Runs that wait
  question: { ...ofShutdown, ...wait, inheritsUrgency: true, explains: ["blackout", "host-down"] },
  parked: wait,
  held: { ...ofShutdown, ...wait },
  behind: { ...ofShutdown, ...wait, followsDecline: true },
  freeze: { ...wait, followsDecline: true },
  hold: { ...ofShutdown, followsDecline: true, mayBeOutage: true },
  stranded: {},

  // Unfinished work
  left: { unfinished: "cleanup", mayBeOutage: true },
  order: { unfinished: "request" },
  "left-off": { isOutage: true },
  running: {},
  cordon: {},
  taint: {},
  "failed-taint": {},
  "rejected-change": {},
  "on-since-backup": { explains: ["running"] },
  "removed-asleep": {},
  removed: {
    explains: [
      "left",
      "old-etcd",
      "drift",
      "baseline",
      "hardware",
      "check-failed",
      "gpu-fault",
      "gpu-aside",
      "repeat-offender",
      "bmc-warning",
      "bmc-critical",
      "bmc-subscriptions",
      "console-unrecorded",
    ],
  },

  // BMCs, outlets and batteries
  "bmc-lost": { ...ofWork, covers: "down" },
  "outlets-lost": { ...ofWork, covers: "down" },
  bmc: { ...ofWork, isDelayedPerMachine: true },
  firmware: { explains: ["bmc"] },
  outlets: { ...ofWork, isDelayedPerMachine: true },
  "bmc-hands": { mayBeOutage: true },
  "bmc-critical": ofShutdown,
  "bmc-warning": {},
  "bmc-subscriptions": ofWork,
  "console-unrecorded": ofWork,
  hardware: ofShutdown,
  ups: {},
  "ups-fault": {},
  "battery-off": {},
  "battery-back": { isOutage: true },

  // Machines that provide less than their baseline
  baseline: {},
  "links-lost": {},
  "baseline-unread": ofShutdown,

  // A site's own checks
  "check-failed": {},
  "check-not-started": {},

  // GPUs
  "gpu-fault": { covers: "missing-gpus" },
  "gpu-aside": { covers: "missing-gpus" },
  "gpu-pods-stuck": {},
  "gpus-unread": ofShutdown,

  // Scaling
  capacity: {},
  demand: {},
  minimum: {},
  wakes: {},
  worn: {},
  sleepless: {},
  "sleeper-on": {},
  "blocked-pods": {},
  "no-room": {},
  "timed-wake": {},
  "slept-through": {},

  // The cluster
  cluster: { explains: ["cluster-unstable", "capacity"] },
  "cluster-unstable": {},
  "no-cluster": { explains: ["cluster", "off", "blackout"], isHarmless: true },
  "new-nodes": {},
  drift: {},
  "stale-copy": {},
  "firmware-drift": {},
  "firmware-unread": {},
  "firmware-unmatched": {},
  rollout: {},
  "kubernetes-upgrade": {},
  snapshots: {},
  "eviction-limit": {},
  "eviction-permissions": {},
  "foreign-cordon": {},
  uncordoned: {},
  "boot-refused": {},
  "alert-persists": {},

  // The control plane
  etcd: { covers: "etcd", explains: ["quorum"] },
  "etcd-member": { explains: ["quorum"] },
  "etcd-leftover": { explains: ["quorum"] },
  "etcd-unread": { explains: ["quorum"] },
  "static-pod": { explains: ["drift", "kubernetes-upgrade"] },
  "static-pods-unread": {},
  "api-server": { explains: ["cluster", "drift", "kubernetes-upgrade"] },

  // Machines that serve, but would not be recovered
  unprotected: ofWork,
  quorum: {},

  // Functions
  "function-paused": {},
  "function-error": {},
  "function-fault": {},
  "function-warning": {},
  "function-disabled": {},
  "function-process": { explains: ["function-fault"] },
  "function-loop": {},
  "function-overdue": {},
  "function-budget": {},
  "function-refused": {},

  // Lightsout itself
  store: { explains: ["controller", "store-space"] },
  "crash-loop": {},
  "restart-due": {},
  kubeconfig: { explains: ["cluster"] },
  rbac: { explains: ["cluster", "static-pods-unread"] },
  talosconfig: { explains: ["etcd-unread", "static-pods-unread", "baseline-unread"] },
  "unreadable-event": {},
  "store-space": {},
  clock: { explains: ["cluster"] },
  dns: {},
  dependency: {},
  "quorum-placement": {},
  certificate: {},
  configuration: {},
  workers: {},
  instances: {},
  controller: {},
  notify: {},
  "sign-on": {},
  mqtt: {},
  alerts: {},
  alertmanager: {},
} as const satisfies Record<string, KindTraits<string>>;

/** The kinds of problems that Lightsout reports. */
export type ProblemKind = keyof typeof kinds;

const traits: ReadonlyMap<string, KindTraits> = new Map(Object.entries<KindTraits>(kinds));

/** The traits of a kind. A site's own kinds have none. */
export const traitsOf = (kind: string): KindTraits => traits.get(kind) ?? {};

/** Whether Lightsout itself reports problems of this kind. */
export const isProblemKind = (kind: string): kind is ProblemKind => traits.has(kind);
