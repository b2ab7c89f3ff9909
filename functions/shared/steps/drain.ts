import type { BudgetRefusal, PodPreview } from "#adapters/cluster/port.ts";
import type { PowerStatus } from "#adapters/power/port.ts";
import {
  BusyError,
  DeviceError,
  explain,
  isDecidedByPerson,
  listed,
  type Needless,
  neverNeedless,
  RefusedError,
  resolvedIf,
  type Step,
  TerminalError,
} from "#events";
import type { Ports, PublicPorts } from "../define/define.ts";
import { isCutByOutlets } from "../rules/mains.ts";
import { cordon, orBackInService } from "./service.ts";
import { prefixed } from "./steps.ts";

type Serving = Pick<PublicPorts, "inventory" | "cluster" | "restrictions">;
type Switching = Serving & Pick<PublicPorts, "power">;

/**
 * Cordons and drains a machine in service, after checking that its BMC responds. Asks for approval if pods cannot be moved. With `hard` the
 * machine will be forced off, so nothing is drained. With `hard`, or if the machine is already off, the run does not wait for an
 * unreachable cluster, and `undone` says what was skipped. `left` has the pods that the operator agreed to leave on the machine.
 */
export async function takeOutOfService(
  machine: string,
  step: Step,
  ports: Switching,
  hard: boolean,
): Promise<{
  readonly power: PowerStatus["state"];
  readonly undone?: string;
  readonly isCordoned?: true;
  readonly left?: readonly string[];
}> {
  const power = await step
    .read("see that its BMC answers", async (signal) => (await ports.power.of(machine).state(signal)).state)
    .catch((error: unknown) => {
      const facts = ports.inventory.machine(machine);
      if (!(error instanceof DeviceError) || !facts.mains || isCutByOutlets(facts)) throw error;
      throw new TerminalError(error.message, {
        hint: `If its BMC hangs, restart it through its outlets: lightsout revive ${machine}`,
        cause: error,
      });
    });
  const node = await step.read("find its Node", (signal) => nodeNow(machine, hard || power === "off", ports, signal));
  if (node === null) return { power };
  if (typeof node !== "string") return { power, undone: node.undone };
  await cordon(machine, step, ports, { unlessAway: hard, instead: hardCommands(machine) });
  const left = hard ? [] : await drain(machine, step, ports);
  return { power, isCordoned: true, ...(left.length > 0 && { left }) };
}

const hardCommands = (machine: string): string => `lightsout power off ${machine} --hard, or lightsout power cycle ${machine} --hard`;

async function nodeNow(
  machine: string,
  unlessAway: boolean,
  { cluster }: Serving,
  signal: AbortSignal,
): Promise<string | null | { readonly undone: string }> {
  try {
    return (await cluster.node(machine, signal))?.name ?? null;
  } catch (error) {
    if (!(error instanceof DeviceError)) throw error;
    if (unlessAway) return { undone: `${machine} was not cordoned, because the cluster does not answer: ${explain(error)}` };
    if (error instanceof BusyError) throw error;
    throw new RefusedError(`${machine} cannot be drained, because the cluster does not answer: ${explain(error)}`, {
      hint: `It was left on. To force it off anyway: ${hardCommands(machine)}`,
      cause: error,
    });
  }
}

/** Cordons and drains a machine that stays on. Asks for approval if pods cannot be moved. */
export async function cordonAndDrain(machine: string, step: Step, ports: Ports): Promise<void> {
  await cordon(machine, step, ports);
  await drain(machine, step, ports);
}

/** The result of a drain. `pods` names the pods that remain, and `left` has the same pods, each with the reason. */
type Drained = {
  readonly left: readonly string[];
  readonly irreplaceable: readonly string[];
  readonly evicted: number;
  readonly pods?: readonly string[];
  readonly budgets?: readonly BudgetRefusal[];
};

/** The first drain gives the pods ten minutes. Later drains are short, because each counts against the run's timeout. */
const firstDrain = { deadlineMs: 600_000, timeout: "12m" } as const;
const laterDrain = { deadlineMs: 120_000, timeout: "4m" } as const;
/** A drain continues after this time even if volumes are still attached. Otherwise a broken storage driver would stop every rollout. */
const detachMs = 60_000;

/**
 * After this many repeated drains in a row that do not reduce the remaining pods, the approval request stays open until an operator
 * answers. The limit exists because each new request notifies operators.
 */
const mostFutileDrains = 5;

/**
 * Drains a cordoned machine. An operator is asked about PodDisruptionBudgets that block evictions, and separately about pods that cannot be
 * moved. An approval request is withdrawn when its cause has ended or a pod can be evicted, and the machine is then drained again. While a
 * request is open, evictions are only dry runs, so that the guards check every real eviction. Returns the pods that remain, each with the
 * reason.
 */
export async function drain(machine: string, step: Step, ports: Serving): Promise<readonly string[]> {
  const overridden = new Set<string>();
  let fewest = Number.POSITIVE_INFINITY;
  let futile = 0;
  for (let round = 1; ; round += 1) {
    const roundStep = round === 1 ? step : prefixed(step, `drain ${round}: `);
    const report = await evict(machine, round === 1 ? firstDrain : laterDrain, roundStep, ports);
    futile = report.left.length < fewest ? 0 : futile + 1;
    fewest = Math.min(fewest, report.left.length);
    const holdUp = { machine, report, retries: futile < mostFutileDrains };
    const isAgreed = await orBackInService(machine, step, ports, async () => {
      const { budgets = [] } = report;
      // The more serious approval request comes first, so that no operator approves it out of habit.
      if (budgets.some(({ pod }) => !overridden.has(pod)) && !(await askAboutBudgets(holdUp, roundStep, ports))) return false;
      for (const { pod } of budgets) overridden.add(pod);
      return await askAboutPods(holdUp, roundStep, ports);
    });
    if (isAgreed) return report.left;
  }
}

function evict(
  machine: string,
  { deadlineMs, timeout }: typeof firstDrain | typeof laterDrain,
  step: Step,
  ports: Serving,
): Promise<Drained> {
  const work = async (signal: AbortSignal, onBlocked: (reason: string) => Promise<void>): Promise<Drained> => {
    const report = await ports.cluster.drain(machine, { deadlineMs, detachMs, onBlocked }, signal);
    const { budgets, evicted, irreplaceable, left, undecided } = report;
    // An operator cannot be asked about a pod until the API has checked its disruption budget. This error makes the step wait for the API,
    // and drain again.
    if (undecided) {
      const about = { target: machine, operation: "drain", effect: "none" } as const;
      throw new DeviceError(
        "LO_CLUSTER_UNREACHABLE",
        about,
        `the API has neither allowed nor refused the eviction of ${listed(undecided)}`,
      );
    }
    return {
      left: left.map(({ pod, why }) => `${pod} (${why})`),
      irreplaceable,
      evicted: evicted.length,
      ...(left.length > 0 && { pods: left.map(({ pod }) => pod) }),
      ...(budgets && { budgets }),
    };
  };
  return step.run("drain", work, { timeout, attempts: 2, guarded: true, planned: { left: [], irreplaceable: [], evicted: 0 } });
}

/** How a message names a PodDisruptionBudget that blocks an eviction. */
export const budgetName = ({ budget }: BudgetRefusal): string => (budget ? `the PodDisruptionBudget ${budget}` : "a PodDisruptionBudget");

/** A drain that has left pods. */
interface HoldUp {
  readonly machine: string;
  readonly report: Drained;
  /** Whether the machine may be drained once more. */
  readonly retries: boolean;
}

/** Withdraws an approval request when none of the pods that caused it still blocks the drain, or when a remaining pod can be evicted. */
function unlessHeldUpBy(isReason: (preview: PodPreview) => boolean, { machine, report, retries }: HoldUp, { cluster }: Serving): Needless {
  if (!retries) return neverNeedless;
  return resolvedIf(async (signal) => {
    // A port that was written for an earlier release cannot preview a drain.
    const now = await cluster.previewDrain?.(machine, signal);
    if (!now) return false;
    return !now.some(isReason) || now.some(({ is, pod }) => is === "evictable" && report.pods?.includes(pod));
  });
}

/** Returns false if the approval request was withdrawn. */
async function askAboutBudgets(holdUp: HoldUp, step: Step, ports: Serving): Promise<boolean> {
  const { machine, report } = holdUp;
  const { budgets = [] } = report;
  const refusals = [...Map.groupBy(budgets, (one) => `${budgetName(one)} protects ${one.protects}`)].map(
    ([what, same]) => `${what}, and blocks the eviction of ${listed(same.map(({ pod }) => pod))}`,
  );
  const ask = `Taking ${machine} down risks an outage or data loss: ${refusals.join("; ")}. Override the budget?`;
  const stops = budgets.map(({ pod }) => pod);
  const needless = unlessHeldUpBy(({ is, pod }) => is !== "stays" && stops.includes(pod), holdUp, ports);
  const { by } = await step.approve("break a disruption budget", { ask, plan: { machine, budgets, stops }, within: "4h", needless });
  return isDecidedByPerson({ who: by });
}

/** Returns false if the approval request was withdrawn. */
async function askAboutPods(holdUp: HoldUp, step: Step, ports: Serving): Promise<boolean> {
  const { machine, report } = holdUp;
  const { budgets = [], irreplaceable, pods = [] } = report;
  const isAsked = (pod = "") => irreplaceable.includes(pod) || !budgets.some((one) => one.pod === pod);
  const left = report.left.filter((_, at) => isAsked(pods[at]));
  if (left.length === 0) return true;
  const ask = `${machine} still runs: ${left.join("; ")}. Stop them and continue?`;
  const stops = pods.filter(isAsked);
  const plan = { machine, left, stops, ...(irreplaceable.length > 0 && { settles: { pet: irreplaceable } }) };
  const needless = unlessHeldUpBy(({ pod }) => stops.includes(pod), holdUp, ports);
  const { by } = await step.approve("go on with these pods", { ask, plan, within: "4h", needless });
  return isDecidedByPerson({ who: by });
}
