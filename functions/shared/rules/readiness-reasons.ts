// Every reason why a machine would not be recovered automatically. `npm run docs` lists them in docs/how-to/drills.md#readiness-codes.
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

type Classification =
  | { readonly class: Extract<ReadinessClass, "chosen" | "limit"> }
  | { readonly class: "fault"; readonly report: Reported }
  /** A wait becomes a fault when it has lasted for `withinMs`. */
  | { readonly class: "wait"; readonly withinMs: number; readonly report: Reported };

/** `cause` explains the code in the manual. */
export type Reason = Classification & { readonly cause: string };

const chosen = (cause: string): Reason => ({ class: "chosen", cause });
const limit = (cause: string): Reason => ({ class: "limit", cause });
const fault = (cause: string, report: Reported): Reason => ({ class: "fault", cause, report });
const wait = (cause: string, withinMinutes: number, report: Reported): Reason => ({
  class: "wait",
  cause,
  withinMs: withinMinutes * minutes,
  report,
});

/** People and programs see only the part of a key before its slash. A guard's name stands for all objections that have no other key. */
export const reasons = {
  // Settings and commands
  trust: chosen("The machine's trust level is below `auto`."),
  undrilled: chosen("The machine has not passed a drill."),
  hold: chosen("The machine is held."),
  freeze: chosen("The site is frozen."),
  pet: chosen("The machine is a pet, or runs a pet pod."),
  "self-protection": chosen("The machine runs Lightsout or its store."),
  ledger: chosen("The machine's desired power state prevents a recovery."),
  "standing-order": chosen("One of your commands prevents a recovery."),
  off: chosen("The machine is meant to be off."),
  asleep: chosen("The machine is asleep."),
  maintenance: chosen("Someone else has cordoned the Node or marked it for maintenance."),
  quiet: chosen("Quiet hours apply."),
  "quorum/chosen": chosen("etcd cannot spare the machine while another control plane is held or off."),
  "dependency/accepted": chosen("You have accepted that Lightsout depends on the machine."),

  // The site's layout
  "no-cluster": chosen("The site has no cluster."),
  "no-node": chosen("The machine has no Node."),
  hypervisor: chosen("The recovery of a hypervisor always needs approval."),
  "no-function": chosen("No function recovers the machine."),
  "no-etcd-access": chosen("Neither `talos` nor `etcd` is configured, so quorum cannot be checked."),
  "few-control-planes": chosen("The cluster has only one or two control planes. See `guards.quorumLoss`."),

  // The declared hardware
  "no-bmc": limit("The machine has no power method."),
  "wake-only": limit("The machine has only Wake-on-LAN."),
  "cannot-prove-off": limit("The power method cannot confirm that the machine is off."),
  mains: limit("Turning off the machine's outlets needs approval."),
  "identity-unverified": limit("The Node cannot be matched to the machine."),

  // Outages and work in progress
  lost: wait("An outage is in progress.", 30, "elsewhere"),
  again: wait("The machine was already power-cycled for this outage.", 30, "elsewhere"),
  // A machine that has failed repeatedly needs six hours to count as healthy.
  "again/repair": wait("A repair has power-cycled the machine, which must first stay healthy.", 7 * 60, "elsewhere"),
  burst: wait("Another machine is recovered first.", 30, "elsewhere"),
  storm: wait("There is a mass failure.", 30, "elsewhere"),
  battery: wait("The UPS is on battery.", 15, "elsewhere"),
  "never-healthy": wait("Lightsout has not yet seen the machine healthy.", 15, "elsewhere"),
  "no-node/deleted": wait("The Node was deleted.", 5, "elsewhere"),
  trial: wait("A configuration change is on trial.", 15, { what: "cannot be recovered: a configuration trial does not end" }),
  firmware: wait("A firmware update is in progress.", 60, "elsewhere"),
  // As long as the firmware update of another control plane may take.
  "quorum/work": wait("A run is working on another control plane.", 120, "elsewhere"),
  "bmc-busy": wait("The BMC or hypervisor reports other work.", 60, {
    what: "cannot be recovered: the BMC or hypervisor keeps reporting other work",
    hands: "Finish that work, or remove a lock that it has left",
  }),
  "bmc-booting": wait("The BMC reports a boot.", 15, {
    what: "cannot be recovered: the BMC reports a boot in progress, although the Node is Ready",
    hands: "Restart the BMC, or update its firmware",
  }),
  "bmc-activity": wait("The BMC cannot report whether a boot or an update is in progress.", 5, {
    what: "cannot be recovered: the BMC does not report whether a boot or an update is in progress",
  }),

  // Faults of one machine
  "bmc-login": fault("The BMC rejects the login.", "elsewhere"),
  "bmc-certificate": fault("The BMC's certificate is not trusted.", "elsewhere"),
  "bmc-error": fault("The BMC returns errors.", "elsewhere"),
  "bmc-unreachable": fault("The BMC does not respond.", "elsewhere"),
  "bmc-disproved": fault("The BMC has reported a false Off.", {
    what: "cannot be fenced after a power loss: the BMC has reported Off while the machine ran",
    afterMs: 0,
  }),
  // A BMC's identity is read only every ten minutes.
  identity: fault("The inventory disagrees with the BMC or the Node.", {
    what: "cannot be recovered: the identity check fails, so every action is refused",
    afterMs: minutes,
  }),
  role: fault("The inventory and the Node have different roles.", {
    what: "cannot be recovered: the inventory and Kubernetes disagree about the role",
  }),
  "drill-lapsed": fault("The machine's drill has lapsed.", {
    what: "will not be recovered without approval: the last drill is no longer valid",
    afterMs: minutes,
  }),
  "firmware/abandoned": fault("A cancelled firmware update is staged.", {
    what: "will not be recovered without approval: the next boot may apply a firmware update that was stopped",
    hands: "Delete the job on the BMC, or apply it with a power cycle and check the BIOS settings",
  }),
  "no-address": fault("The machine has no known address.", {
    what: "cannot be recovered: no address is known, so Lightsout cannot check for signs of life",
    hands: "Set the machine's address in lightsout.yaml",
  }),
  // The silence has already lasted five minutes when it is recorded.
  "out-of-reach": fault("Talos is unreachable. The state is `ask` if the kubelet is too, and otherwise `unknown`.", {
    what: "cannot be reached by Lightsout, so restarts through Talos are refused and a recovery may need approval",
    hands: "Allow Lightsout's address on TCP ports 50000 and 10250 in the firewall, or add a route or a tunnel",
    afterMs: 0,
  }),
  repeat: fault("One of the machine's workloads may crash machines.", {
    what: "will not be recovered without approval for up to a day: the same workload ran on several failed machines",
    hands: "Check whether that workload crashes machines",
  }),
  "late-lease": fault("The Node is Ready, but its lease is over three minutes late.", "elsewhere"),
  "left-off": fault("One of your functions powered the machine off, and did not finish.", "elsewhere"),
  dependency: fault("The machine may run the server that switches its power, or the kubeconfig names it.", "elsewhere"),
  misconfigured: fault("The machine configuration stops the boot.", "elsewhere"),
  quarantined: fault("The machine is quarantined.", "elsewhere"),
  "half-installed": fault("An installation did not finish.", "elsewhere"),
  parked: fault("A run on the machine is parked.", "elsewhere"),
  "old-etcd": fault("The machine has etcd data from before a restore.", "elsewhere"),

  // Faults of the site
  budget: fault("A restart budget is used up.", {
    what: "will not be recovered automatically: a restart budget is used up",
    hands: "Find out why machines were restarted so often. If that is expected, raise guards.budget in lightsout.yaml",
    afterMs: minutes,
  }),
  // Reported later than the problems of the etcd controller, which name the member and replace this problem.
  quorum: fault("etcd cannot spare the machine.", { what: "cannot be recovered: etcd could lose its quorum", afterMs: 12 * minutes }),
  "etcd-alarm": fault("etcd accepts no writes.", "elsewhere"),
  // An operator paused the function on purpose, but a pause never expires, so it is listed as a problem from the start.
  paused: fault("A function that would recover the machine is paused.", "elsewhere"),
  "function-disabled": fault("Your replacement of a recovery function is disabled or cannot be loaded.", "elsewhere"),
  kubeconfig: fault("The kubeconfig is rejected.", "elsewhere"),
  rbac: fault("Lightsout lacks a permission in Kubernetes.", "elsewhere"),
  talosconfig: fault("The talosconfig is rejected.", "elsewhere"),
  store: fault("Lightsout cannot write to its store.", "elsewhere"),
  clock: fault("The clock of Lightsout's host is wrong.", "elsewhere"),

  // Missing readings
  cluster: fault("The Kubernetes API cannot be read.", "elsewhere"),
  "cluster-unstable": fault("The Kubernetes API fails so often that the startup delay never ends.", "elsewhere"),
  controller: fault("One of Lightsout's background tasks is failing.", "elsewhere"),
  stale: fault("The readings are too old.", "elsewhere"),
  unread: fault("The machine has not been read yet.", {
    what: "may not be recoverable: the power state and identity have not been read",
    afterMs: 15 * minutes,
  }),
  // An identity may have been unreadable for ten minutes before that is noticed.
  unchecked: fault("A guard cannot read its data.", { what: "may not be recoverable: a guard cannot read its data", afterMs: 2 * minutes }),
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

const unclassified = fault("A guard objects.", { what: "cannot be recovered automatically: a guard objects" });

export const isReasonKey = (key: string): key is ReasonKey => Object.hasOwn(reasons, key);

/** Codes also arrive at run time, and an unknown one is a fault. */
export const reasonOf = (key: string): Reason => (isReasonKey(key) ? reasons[key] : unclassified);
