// Every reason why a machine would not be recovered automatically. To add one, add its line here, and to docs/how-to/drills.md#readiness-codes.
import type { ReadinessClass } from "#adapters/operator/port.ts";

const minutes = 60_000;

/** The problem that lists serving machines with a fault. */
export interface Report {
  /** The text that follows the names of the machines. */
  readonly what: string;
  readonly hands?: string;
  /** How long the fault must last before it is listed. Default 5 minutes. */
  readonly afterMs?: number;
}

/** `elsewhere`: another controller lists the cause. */
type Reported = Report | "elsewhere";

export type Reason =
  | { readonly class: Extract<ReadinessClass, "chosen" | "limit"> }
  | { readonly class: "fault"; readonly report: Reported }
  /** A wait becomes a fault when it has lasted for `withinMs`. */
  | { readonly class: "wait"; readonly withinMs: number; readonly report: Reported };

const chosen: Reason = { class: "chosen" };
const limit: Reason = { class: "limit" };
const fault = (report: Reported): Reason => ({ class: "fault", report });
const wait = (withinMinutes: number, report: Reported): Reason => ({ class: "wait", withinMs: withinMinutes * minutes, report });

/** People and programs see only the part of a key before its slash. A guard's name stands for all objections that have no other key. */
export const reasons = {
  // Settings and commands
  trust: chosen,
  undrilled: chosen,
  hold: chosen,
  freeze: chosen,
  pet: chosen,
  "self-protection": chosen,
  ledger: chosen,
  "standing-order": chosen,
  off: chosen,
  asleep: chosen,
  maintenance: chosen,
  quiet: chosen,
  "quorum/chosen": chosen,
  "dependency/accepted": chosen,

  // The site's layout
  "no-cluster": chosen,
  "no-node": chosen,
  hypervisor: chosen,
  "no-function": chosen,
  "no-etcd-access": chosen,
  "few-control-planes": chosen,

  // The declared hardware
  "no-bmc": limit,
  "wake-only": limit,
  "cannot-prove-off": limit,
  mains: limit,
  "identity-unverified": limit,

  // Outages and work in progress
  lost: wait(30, "elsewhere"),
  again: wait(30, "elsewhere"),
  // A machine that has failed repeatedly needs six hours to count as healthy.
  "again/repair": wait(7 * 60, "elsewhere"),
  burst: wait(30, "elsewhere"),
  storm: wait(30, "elsewhere"),
  battery: wait(15, "elsewhere"),
  "never-healthy": wait(15, "elsewhere"),
  "no-node/deleted": wait(5, "elsewhere"),
  trial: wait(15, { what: "cannot be recovered: a configuration trial does not end" }),
  firmware: wait(60, "elsewhere"),
  // As long as the firmware update of another control plane may take.
  "quorum/work": wait(120, "elsewhere"),
  "bmc-busy": wait(60, {
    what: "cannot be recovered: the BMC or hypervisor keeps reporting other work",
    hands: "Finish that work, or remove a lock that it has left",
  }),
  "bmc-booting": wait(15, {
    what: "cannot be recovered: the BMC reports a boot in progress, although the Node is Ready",
    hands: "Restart the BMC, or update its firmware",
  }),
  "bmc-activity": wait(5, { what: "cannot be recovered: the BMC does not report whether a boot or an update is in progress" }),

  // Faults of one machine
  "bmc-login": fault("elsewhere"),
  "bmc-certificate": fault("elsewhere"),
  "bmc-error": fault("elsewhere"),
  "bmc-unreachable": fault("elsewhere"),
  "bmc-disproved": fault({
    what: "cannot be fenced after a power loss: the BMC has reported Off while the machine ran",
    afterMs: 0,
  }),
  // A BMC's identity is read only every ten minutes.
  identity: fault({ what: "cannot be recovered: the identity check fails, so every action is refused", afterMs: minutes }),
  role: fault({ what: "cannot be recovered: the inventory and Kubernetes disagree about the role" }),
  "drill-lapsed": fault({ what: "will not be recovered without approval: the last drill is no longer valid", afterMs: minutes }),
  "firmware/abandoned": fault({
    what: "will not be recovered without approval: the next boot may apply a firmware update that was stopped",
    hands: "Delete the job on the BMC, or apply it with a power cycle and check the BIOS settings",
  }),
  "no-address": fault({
    what: "cannot be recovered: no address is known, so Lightsout cannot check for signs of life",
    hands: "Set the machine's address in lightsout.yaml",
  }),
  // The silence has already lasted five minutes when it is recorded.
  "out-of-reach": fault({
    what: "cannot be reached by Lightsout, so restarts through Talos are refused and a recovery may need approval",
    hands: "Allow Lightsout's address on TCP ports 50000 and 10250 in the firewall, or add a route or a tunnel",
    afterMs: 0,
  }),
  repeat: fault({
    what: "will not be recovered without approval for up to a day: the same workload ran on several failed machines",
    hands: "Check whether that workload crashes machines",
  }),
  "late-lease": fault("elsewhere"),
  "left-off": fault("elsewhere"),
  dependency: fault("elsewhere"),
  misconfigured: fault("elsewhere"),
  quarantined: fault("elsewhere"),
  "half-installed": fault("elsewhere"),
  parked: fault("elsewhere"),
  "old-etcd": fault("elsewhere"),

  // Faults of the site
  budget: fault({
    what: "will not be recovered automatically: a restart budget is used up",
    hands: "Find out why machines were restarted so often. If that is expected, raise guards.budget in lightsout.yaml",
    afterMs: minutes,
  }),
  // Reported later than the problems of the etcd controller, which name the member and replace this problem.
  quorum: fault({ what: "cannot be recovered: etcd could lose its quorum", afterMs: 12 * minutes }),
  "etcd-alarm": fault("elsewhere"),
  // An operator paused the function on purpose, but a pause never expires, so it is listed as a problem from the start.
  paused: fault("elsewhere"),
  "function-disabled": fault("elsewhere"),
  kubeconfig: fault("elsewhere"),
  rbac: fault("elsewhere"),
  talosconfig: fault("elsewhere"),
  store: fault("elsewhere"),
  clock: fault("elsewhere"),

  // Missing readings
  cluster: fault("elsewhere"),
  "cluster-unstable": fault("elsewhere"),
  controller: fault("elsewhere"),
  stale: fault("elsewhere"),
  unread: fault({ what: "may not be recoverable: the power state and identity have not been read", afterMs: 15 * minutes }),
  // An identity may have been unreadable for ten minutes before that is noticed.
  unchecked: fault({ what: "may not be recoverable: a guard cannot read its data", afterMs: 2 * minutes }),
} as const satisfies Record<string, Reason>;

export type ReasonKey = keyof typeof reasons;

/** The guards that never object to the recovery of a serving machine. If one does, that is a fault. */
type Uninvolved =
  | "fence"
  | "fenced-guests"
  | "gpu-storm"
  | "sick-storm"
  | "turns"
  | "hypervisor-turns"
  | "capacity"
  | "storage"
  | "watts"
  | "quorum-loss";

/** A guard needs one of these names, so that none can be added without a class. */
export type GuardName = ReasonKey | Uninvolved;

const unclassified = fault({ what: "cannot be recovered automatically: a guard objects" });

export const isReasonKey = (key: string): key is ReasonKey => Object.hasOwn(reasons, key);

/** Codes also arrive at run time, and an unknown one is a fault. */
export const reasonOf = (key: string): Reason => (isReasonKey(key) ? reasons[key] : unclassified);
