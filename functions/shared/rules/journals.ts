// Names of steps that runbooks and the dashboard look for in journals. Stored runs have them, so they never change.
// The names that the runtime and the CLI read are in events/runs/step-names.ts.
import { type ActCode, codeOfAct, drainStep, type Entry, isObject } from "#events";

/** The fields of a value from a journal; none if it is not an object. */
export const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> => (isObject(value) ? { ...value } : {});

export const hasDone = (entries: readonly Entry[], step: string): boolean =>
  entries.some((entry) => entry.is === "done" && entry.step === step);

/** The step in which a person is asked before outlets are switched off. */
export const cutQuestion = "agree to cut its mains";

/** The prefix of the steps that list the outlets which a run turns off or on. */
export const outletListPrefix = "which outlets to switch";
export type OutletNames = readonly string[];

/** The first step after outlets are switched off. Its result has `hadLoad`, and its name can have a prefix. */
export const afterCut = "note the leases of the others";

/** The step that records whether Talos was silent before the machine was shut down without it. Its name can have a prefix. */
export const silentTalosStep = "check whether Talos is silent";

/** The step in which an upgrade waits for a Talos below 1.13, which installs on its way down. */
export const installerStep = "its installer has ended";

/** Prefixes of the steps in which a recovery waits out the machine's grace period, and in which it finds the machine unresponsive. */
export const chanceToReturn = "give it a chance to return";
export const nothingAnswers = "nothing on it answers";

/** The step in which a recovery reads its machine's BMC and lists its pods. */
export const evidenceStep = "collect evidence";

/** The last finding of a recovery about its machine. */
export const lastFinding = (journal: readonly Entry[]) =>
  journal.findLast((entry): entry is Extract<Entry, { is: "done" }> => entry.is === "done" && entry.step.startsWith(nothingAnswers));

/** Whether an act was not sent, because its machine must be drained first. */
export const needsDrain = (code: ActCode | undefined): boolean => code === "not-cordoned" || code === "new-pods" || code === "postponed";

/** The pinned workloads that a run's last drain has stopped, and the verbs that the run has sent since. */
export interface LastDrain {
  readonly stopped: readonly string[];
  readonly verbsSince: readonly string[];
}

export function lastDrainIn(entries: readonly Entry[]): LastDrain {
  const at = entries.findLastIndex((entry) => entry.is === "done" && (entry.step === drainStep || entry.step.endsWith(`: ${drainStep}`)));
  const drain = entries[at];
  const stopped = drain?.is === "done" && isObject(drain.result) && Reflect.get(drain.result, "stopped");
  const verbsSince = entries.slice(at + 1).flatMap((entry) => (entry.is === "intent" ? entry.verb : []));
  return { stopped: Array.isArray(stopped) ? stopped : [], verbsSince };
}

/** The actions that switch a machine off and on. */
export const powerOffStep = "power off";
export const powerOnStep = "power on";

const endsPowerOff = (entry: Entry, result: "already" | "done"): boolean =>
  entry.is === "outcome" && entry.step === powerOffStep && entry.result === result && !needsDrain(codeOfAct(entry));

/** Whether the step that switches a machine off has found it off. */
export const foundOff = (entry: Entry): boolean => endsPowerOff(entry, "already");

/** Whether the step `power off` has left the machine off, whether or not it had to send a request. */
export const wentOff = (entry: Entry): boolean => foundOff(entry) || endsPowerOff(entry, "done");

/** The name of the step in which a wake waits for its turn. */
export const turnStep = "let other machines start first";

/** The prefix of the steps with which a run, such as an upgrade, first wakes its machine. */
export const wakePrefix = "wake: ";

/** Whether a journal entry belongs to a step with `wakePrefix`. */
export const isOfWake = (entry: Entry): boolean => "step" in entry && entry.step.startsWith(wakePrefix);

/** The prefix of the steps with which an upgrade ends a reboot that hangs. */
export const hungPrefix = "its reboot hangs: ";

/** The steps in which a run sees its machine's Node Ready: after a restart, in a wake, and in a repair. Their names can have a prefix. */
export const readySteps = {
  returned: "Node Ready and GPUs allocatable",
  woken: "Node Ready",
  repaired: "it serves, and the cause is gone",
} as const;

/** The step in which a wake waits for the GPUs and devices of its machine. */
export const devicesStep = "GPUs allocatable";

/** The step in which a run that has started its machine waits for the cluster's API. */
export const clusterAnswersStep = "the cluster's API answers";

/** The step that records why a machine accepts no pods, after the wait for it to accept pods has timed out. */
export const noPodsStep = "why it takes no pods";

/** The suffix of the step that records why Talos is not running, after the wait for Talos has timed out. */
export const talosFaultSuffix = ": why not";

/** The step that quarantines a machine which has not passed its verification. */
export const quarantineStep = "quarantine it for its check";

/** Whether a run has seen its machine's Node Ready in this entry. */
export const sawReady = (entry: Entry): boolean =>
  entry.is === "done" && !entry.timedOut && Object.values(readySteps).some((name) => entry.step.endsWith(name));

/** The last non-empty string that `pick` finds in a journal's step results. Any revision of the function may have written those results. */
function noted(entries: readonly Entry[], pick: (step: string, result: unknown) => unknown): string | null {
  const found = entries.map((entry) => entry.is === "done" && pick(entry.step, entry.result));
  return found.findLast((value): value is string => typeof value === "string" && value !== "") ?? null;
}

/** The step that records the boot id that a Node reports before a restart. Its result is a `NotedBoot`, or only the id. */
export const bootIdStep = "note its boot id";
export type NotedBoot = { readonly bootId: string | null };

/** The last boot id that the run recorded: in `bootIdStep`, or as `bootId` in any step's result. */
export const bootIdIn = (entries: readonly Entry[]): string | null =>
  noted(entries, (step, result) => (isObject(result) ? Reflect.get(result, "bootId") : step === bootIdStep && result));

export const systemStep = "note what it runs";
export type NotedSystem = string | null;

/** The system that the machine ran before its restart, as its Node reported it. */
export const systemIn = (entries: readonly Entry[]): string | null => noted(entries, (step, result) => step === systemStep && result);

/** The DaemonSets that are ready on a machine, as `namespace/DaemonSet/name`, each with `PodView.started` of its pod. */
export type Agents = { readonly [daemonSet: string]: string | null };

/** The step that records a machine's ready DaemonSets before a restart. */
export const agentsStep = "note its DaemonSets";

/** The DaemonSets that a run recorded in `agentsStep`. */
export function agentsIn(entries: readonly Entry[]): Agents {
  const found = entries.findLast((entry) => entry.is === "done" && entry.step === agentsStep);
  return found?.is === "done" ? (found.result as Agents) : {};
}

/** The step in which a configuration change notes the kernel settings that were not in effect before it. */
export const unappliedStep = "note its unapplied kernel settings";

/** The kernel settings that a run recorded in `unappliedStep`; `null` if the run has no such step. */
export function unappliedIn(entries: readonly Entry[]): readonly string[] | null {
  const found = entries.findLast((entry) => entry.is === "done" && entry.step === unappliedStep);
  return found?.is === "done" ? (found.result as readonly string[]) : null;
}

export const targetStep = "what it should run";
export type NotedTarget = { readonly version: string };

/** The version of Talos that an upgrade was meant to install. */
export const targetIn = (entries: readonly Entry[]): string | null =>
  noted(entries, (step, result) => step === targetStep && isObject(result) && Reflect.get(result, "version"));

export const witnessesStep = "note which other nodes serve";
export type WitnessNames = readonly string[];

/** The other Nodes that a recovery saw serving before it forced its machine off. */
export const witnessesIn = (entries: readonly Entry[]): ReadonlySet<unknown> =>
  new Set(entries.flatMap((entry) => (entry.is === "done" && entry.step === witnessesStep ? [entry.result].flat() : [])));

/** The step that waits until a tainted machine's pods and volumes are released. In a fence, its result is a `Released`. */
export const releasedStep = "its pods and volumes are gone";
export type Released = "gone" | "reads on";

/** The part of the result of `drainStep` that other code reads. The drain of a sleep does not record it. */
export type PodsLeft = { readonly left: readonly string[] };

/** The prefix of the steps with which a repair tries one level. */
export const levelPrefix = (level: string): string => `${level}: `;

/** The step that lists the jobs for which a repair waits. Its name can have a prefix. */
export const gpuJobsStep = "find its GPU jobs";

/** The step in which a machine is back and verified, and only its uncordon waits. */
export const cephBlocklistStep = "Ceph's blocklist has cooled down";

/** The step that takes a snapshot of etcd. */
export const snapshotStep = "take a snapshot of etcd and verify it";

/** The step that writes a configuration to a machine's disk: after its trial, or for its next boot. */
export const storeStep = "write it to the disk";

/** The step that puts a configuration on trial. */
export const trialStep = "try the configuration";

/** Whether a run has started a trial, and has not stored that configuration. */
export const isInTrial = (entries: readonly Entry[]): boolean =>
  entries.some((entry) => entry.is === "intent" && entry.step === trialStep) &&
  !entries.some((entry) => entry.is === "outcome" && entry.step === storeStep);

/** The prefix of the steps that restore the old configuration after a failed boot. */
export const restorePrefix = "restore its old configuration: ";

/** The step in which a recovery asks whether to power on a machine that it has found off. */
export const powerOnQuestion = "bring it back";
/** The prefix of the steps that fence a machine on an operator's confirmation. A number follows. */
export const manualFencePrefix = "manual fence ";
/** The step in which a recovery waits for an operator to start a machine after a manual fence. */
export const plugInWait = "wait until it is plugged in";
/** The step in which the recovery of a fenced VM waits for its host. */
export const hostWait = "its host is back";

/** The step in which a recovery leaves a machine off after a blackout. */
export const coldStartWait = "the site lost power: waiting for lightsout cold-start";

/** The step in which an operator approves a plan for several machines. Child runs look the approval up in their parent's journal. */
export const orderQuestion = "agree to the order";

/** The step that plans the drills of several machines. Its result is a `DrillPlan`. */
export const drillOrderStep = "find the order";

/** The prefix of the steps with which a drill forces its machine off and brings it back. */
export const forcedPrefix = "forced cycle: ";

/**
 * The steps in which a drill checks that it may force its machine off: before the approval, after the approval, and after the graceful
 * power cycle. Each returns a reason not to force the machine off, or `null`.
 */
export const mayForceSteps = [
  "check that it may be forced off",
  "check that it may still be forced off",
  "check that no pod was left",
] as const;

/** Whether a drill has yet to force its machine off. */
export function awaitsForceOff(entries: readonly Entry[]): boolean {
  const found = entries.findLast((entry) => entry.is === "done" && mayForceSteps.some((name) => name === entry.step));
  const isSent = entries.some((entry) => entry.is === "intent" && entry.step.startsWith(forcedPrefix));
  return found?.is === "done" && found.result === null && !isSent;
}

/** The step in which a drill waits for an operator's reboot. */
export const manualRebootStep = "waiting for you to reboot it from inside";

/** Whether a run is in `manualRebootStep`, so that its machine is expected to stop responding. */
export const awaitsManualReboot = (entries: readonly Entry[]): boolean =>
  entries.findLast((entry) => "step" in entry && entry.step === manualRebootStep)?.is === "waiting";

/** The steps in which a cordoned machine waits because of `upgrade.waitForJobs`. A repeated step has a number after its name. */
export const jobWaitSteps = {
  jobs: "Wait for the running Jobs to end",
  health: "Wait for a healthy cluster before the drain",
  quiet: "Wait for the end of quiet hours before the drain",
} as const;

export const isJobWait = (step = ""): boolean => Object.values(jobWaitSteps).some((name) => step.startsWith(name));

/** Like `isJobWait`, but without the last checks before the drain. */
export const isLongJobWait = (step = ""): boolean => isJobWait(step) && !step.startsWith(jobWaitSteps.health);

/** Whether a run has waited for Jobs, and has not acted since. */
export function hasOnlyWaitedForJobs(entries: readonly Entry[]): boolean {
  const last = entries.findLast((entry) => entry.is === "intent" || (entry.is === "waiting" && isJobWait(entry.step)));
  return last?.is === "waiting";
}

/** The step of a rollout that has had a failure. Its machines that still wait for Jobs then return to service. */
export const rolloutStoppingStep = "Wait for the machines in progress, and then stop";
