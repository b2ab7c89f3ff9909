import {
  type Check,
  type CheckOccasion,
  type CheckState,
  type ClusterChecks,
  type ConditionCheck,
  isJobCheck,
  type JobCheck,
} from "#adapters/checks/port.ts";
import { DeviceError, explain, LightsoutError, listed, RefusedError, type Step, TerminalError } from "#events";
import type { Ports } from "../define.ts";
import { noteBaseline, requireBaseline } from "./baseline.ts";
import { orBackInService, uncordon } from "./service.ts";
import { outageAttempts, prefixed } from "./steps.ts";
import { type Agents, isOnlyNode, noteAgents, requireTakingPods } from "./takes-pods.ts";

type Checking = Pick<Ports, "inventory" | "cluster" | "baselines">;

/** How one check ended. */
type CheckResult = { readonly name: string; readonly passed: boolean; readonly seen: string };

/**
 * The proof around a change that takes a machine out of service. Conditions are checked while it serves, because what they describe may
 * need its pods. Jobs run while it is cordoned, if they can start then.
 * @example
 * const proof = await checkBeforeChange(machine, step, ports);
 * await cordonAndDrain(machine, step, ports);
 * await checkWhenDrained(proof, step, ports);
 * // Change and restart it, wait until it is Ready, then:
 * await returnChecked(proof, "after", step, ports);
 */
export interface Proof {
  readonly machine: string;
  readonly checks: readonly Check[];
  /** The DaemonSets that were ready on it. */
  readonly agents: Agents;
  /** The Jobs for `before` that wait for the drain. */
  readonly whenDrained?: readonly Check[];
}

/** Notes the checks of a machine, so that a reload does not change them in the middle of a run. */
export const noteChecks = (machine: string, step: Step, { inventory }: Pick<Ports, "inventory">): Promise<readonly Check[]> =>
  step.read("note its checks", () => inventory.machine(machine).checks ?? [], byNames);

const isAroundChange = ({ when }: Check): boolean => when.includes("before") || when.includes("after");

/** Notes what runs on a machine, and refuses the change unless the conditions for `before` hold. */
export async function checkBeforeChange(machine: string, step: Step, ports: Checking, { drains = true } = {}): Promise<Proof> {
  const checks = await noteChecks(machine, step, ports);
  await requireJobsAllowed(machine, checks.filter(isAroundChange), step, ports);
  const whenDrained = await jobsWhileCordoned(dueAt("before", checks), "see which Jobs run after the drain", step, ports);
  await requireChecks(machine, drains ? without(checks, whenDrained) : conditionsOf(checks), "before", step, ports);
  await noteBaseline(machine, step, ports);
  return { machine, checks, whenDrained, agents: await noteAgents(machine, step, ports) };
}

/** A missing right or a wrong template says nothing about the machine, so it must show before the machine is drained. */
export async function requireJobsAllowed(machine: string, checks: readonly Check[], step: Step, ports: Checking): Promise<void> {
  for (const check of checks.filter(isJobCheck))
    refuseJob(
      check,
      await step.read(`see that the Job of ${check.name} may be created`, (signal) => tryJob(machine, check, ports, signal)),
    );
}

/** The same for the plan of a rollout, so that nobody approves one that its first machine refuses. */
export async function tryJobs(machine: string, ports: Checking, signal: AbortSignal): Promise<void> {
  const { checks = [] } = ports.inventory.machine(machine);
  for (const check of checks.filter(isAroundChange).filter(isJobCheck)) refuseJob(check, await tryJob(machine, check, ports, signal));
}

const tryJob = async (machine: string, check: JobCheck, { cluster }: Checking, signal: AbortSignal): Promise<string | null> =>
  (await cluster.checks?.tryJob?.(machine, check, signal).catch(whyNotCreated)) ?? null;

function refuseJob({ name }: JobCheck, why: string | null): void {
  if (why !== null) throw new RefusedError(`The check ${name} cannot run: ${why}`, { hint: "lightsout doctor" });
}

/** Rethrows what may pass. */
function whyNotCreated(error: unknown): string {
  if (error instanceof DeviceError ? error.code !== "LO_CLUSTER_REFUSED" : !(error instanceof LightsoutError)) throw error;
  return `its Job cannot be created: ${explain(error)}`;
}

/** Refuses the change unless the Jobs for `before` succeed. The machine then serves again. */
export const checkWhenDrained = ({ machine, whenDrained = [] }: Proof, step: Step, ports: Checking): Promise<void> =>
  orBackInService(machine, step, ports, () => requireChecks(machine, whenDrained, "before", step, ports));

/**
 * Uncordons a restarted machine once it takes pods, matches its baseline and has passed its Jobs. What cannot start on a cordoned Node is
 * checked after the uncordon, as are its conditions.
 */
export async function returnChecked(
  { agents, checks, machine }: Proof,
  when: Exclude<CheckOccasion, "before"> | "order",
  step: Step,
  ports: Checking,
): Promise<void> {
  const requireWhole = async (its: Step, isCordoned: boolean): Promise<void> => {
    await requireTakingPods(machine, agents, its, ports, { isCordoned });
    // A rebuild has no rollout to stop. The controller reports its losses.
    if (when !== "rebuild") await requireBaseline(machine, its, ports, { isCordoned });
  };
  const isAlone = await step.read("see whether it is the only Node for pods", (signal) => isOnlyNode(machine, ports, signal), {
    attempts: outageAttempts,
  });
  if (!isAlone) await requireWhole(step, true);
  await uncordonChecked(machine, checks, when, step, ports, () => requireWhole(prefixed(step, "after the uncordon: "), false));
}

/** The Jobs that can start on a cordoned Node, to which Longhorn attaches no volume. */
async function jobsWhileCordoned(checks: readonly Check[], title: string, step: Step, { cluster }: Checking): Promise<Check[]> {
  const jobs = checks.filter(isJobCheck);
  if (jobs.length === 0) return [];
  const names = await step.read(title, () => jobs.filter((job) => !cluster.checks?.hasClaims?.(job)).map(({ name }) => name));
  return jobs.filter((job) => names.includes(job.name));
}

const dueAt = (when: CheckOccasion | "order", checks: readonly Check[]): Check[] =>
  checks.filter((check) => when === "order" || check.when.includes(when));

const without = (checks: readonly Check[], some: readonly Check[]): Check[] => checks.filter((check) => !some.includes(check));

/** The checks after a change during which the machine has kept its pods. */
export async function checkInService({ checks, machine }: Proof, step: Step, ports: Checking): Promise<void> {
  await requireBaseline(machine, step, ports);
  await requireChecks(machine, conditionsOf(checks), "after", step, ports);
}

/** Uncordons a repaired machine, with its checks. One that has kept its pods, because only a service was restarted, gets no Job. */
export async function returnRepaired(machine: string, step: Step, ports: Checking): Promise<void> {
  const due = async (signal: AbortSignal) => {
    const { checks = [] } = ports.inventory.machine(machine);
    return !checks.some(isJobCheck) || (await ports.cluster.node(machine, signal))?.unschedulable ? checks : conditionsOf(checks);
  };
  await uncordonChecked(machine, await step.read("note its checks", due, byNames), "repair", step, ports);
}

/** Runs the Jobs that can start on a cordoned Node, uncordons the machine, and runs the other checks that are due. */
export async function uncordonChecked(
  machine: string,
  checks: readonly Check[],
  when: CheckOccasion | "order",
  step: Step,
  ports: Checking,
  afterUncordon?: () => Promise<void>,
): Promise<void> {
  const early = await jobsWhileCordoned(dueAt(when, checks), "see which Jobs run before the uncordon", step, ports);
  await requireChecks(machine, early, when, step, ports, { isCordoned: true });
  await uncordon(machine, step, ports);
  await afterUncordon?.();
  await requireChecks(machine, without(checks, early), when, step, ports);
}

/** A plan shows checks by their names. */
export const byNames = { brief: true, says: (checks: readonly Check[]): string => listed(checks.map(({ name }) => name)) || "it has none" };

export const conditionsOf = (checks: readonly Check[]): readonly Check[] => checks.filter((check) => !isJobCheck(check));

/** Runs those of `checks` that are due at this occasion, or all for an order, and throws at the first that fails. It cordons nothing. */
export async function requireChecks(
  machine: string,
  checks: readonly Check[],
  when: CheckOccasion | "order",
  step: Step,
  ports: Checking,
  { isCordoned = false } = {},
): Promise<void> {
  for (const check of dueAt(when, checks)) {
    const isBefore = when === "before";
    const { name, passed, seen } = await runCheck(machine, check, `check ${check.name}${isBefore ? " first" : ""}`, step, ports);
    if (passed) continue;
    const hint = `When that is mended: lightsout check ${machine}${isBefore ? ` --only ${name}` : ""}`;
    if (isBefore) throw new RefusedError(`${machine} is not changed, because the check ${name} failed: ${seen}`, { hint });
    step.endsAs("check-failed");
    throw new TerminalError(`${machine} failed the check ${name}: ${seen}${isCordoned ? ". It stays cordoned" : ""}`, { hint });
  }
}

/** Runs one check. `title` names its steps. Whatever keeps it from passing in its time is a failure. */
async function runCheck(machine: string, check: Check, title: string, step: Step, { cluster }: Checking): Promise<CheckResult> {
  const { checks } = cluster;
  if (!checks) return { name: check.name, passed: false, seen: "no cluster is configured" };
  const { is, seen } = await (isJobCheck(check)
    ? runJob(machine, check, title, step, checks)
    : awaitCondition(machine, check, title, step, checks));
  return { name: check.name, passed: is === "passed", seen: is === "not-yet" ? `after ${check.within}, ${seen}` : seen };
}

const assumed: CheckState = { is: "passed", seen: "assumed" };

const awaitCondition = (machine: string, check: ConditionCheck, title: string, step: Step, checks: ClusterChecks) =>
  untilDecided(title, check, step, (signal) => checks.evaluate(machine, check, signal));

async function runJob(machine: string, check: JobCheck, title: string, step: Step, checks: ClusterChecks): Promise<CheckState> {
  const id = `${step.self.run} ${step.self.restarts ?? 0} ${title}`;
  const start = (signal: AbortSignal) => checks.startJob(machine, check, id, signal).catch(whyNotCreated);
  const job = await step.run(`${title}: start its Job`, start, { planned: { namespace: "", name: check.name } });
  if (typeof job === "string") return { is: "failed", seen: job };
  const state = await untilDecided(title, check, step, (signal) => checks.jobState(machine, job, signal));
  // A Job that stays changes no result: the next check removes it, or else its time to live.
  await step.run(`${title}: remove its Job`, (signal) => checks.removeJob(job, signal).then(() => "removed", explain));
  return state;
}

async function untilDecided(
  title: string,
  { within }: Check,
  step: Step,
  look: (signal: AbortSignal) => Promise<CheckState>,
): Promise<CheckState> {
  const decided = async (signal: AbortSignal) => {
    const state = await look(signal);
    // Lists show the error as what the run waits for.
    if (state.is === "not-yet") throw new Error(state.seen);
    return state;
  };
  const unread = (error: unknown): CheckState => ({ is: "not-yet", seen: `it cannot be read: ${explain(error)}` });
  return (
    (await step.until(title, decided, { every: "5s", within, countsOutages: true, planned: assumed })) ??
    (await step.read(`${title}: why not`, (signal) => look(signal).catch(unread), { timeout: "2m" }))
  );
}
