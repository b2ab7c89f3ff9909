import { type DrainApprovals, holdsDrain, stableWorkload, workloadOf } from "#adapters/cluster/port.ts";
import type { PowerStatus } from "#adapters/power/port.ts";
import {
  BusyError,
  DeviceError,
  type Duration,
  drainStep,
  explain,
  isObject,
  type Json,
  listed,
  RefusedError,
  type Step,
  TerminalError,
} from "#events";
import type { Ports, PublicPorts } from "../define/define.ts";
import { approvedWorkloads } from "../probes/rollout-workloads.ts";
import { isCutByOutlets } from "../rules/mains.ts";
import { type Answers, askAboutDrain, type Drained, needsAnswer } from "./drain-questions.ts";
import type { PremiseOption } from "./premise.ts";
import { cordon, orBackInService } from "./service.ts";
import { prefixed } from "./steps.ts";
import { removeOwnCordon } from "./uncordon.ts";

type Serving = Pick<PublicPorts, "inventory" | "cluster" | "restrictions"> & Partial<Pick<PublicPorts, "childRuns" | "history">>;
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
  { premise }: PremiseOption = {},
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
  await cordon(machine, step, ports, { unlessAway: hard, instead: hardCommands(machine), premise });
  const left = hard ? [] : await drain(machine, step, ports, { premise });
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
export async function cordonAndDrain(machine: string, step: Step, ports: Ports, { premise }: PremiseOption = {}): Promise<void> {
  await cordon(machine, step, ports, { premise });
  await drain(machine, step, ports, { premise });
}

/** The first drain gives the pods ten minutes. Later drains are short, because each counts against the run's timeout. */
const firstDrain = { deadlineMs: 600_000, timeout: "17m" } as const;
const laterDrain = { deadlineMs: 120_000, timeout: "9m" } as const;
/** A drain continues after this time even if volumes are still attached. Otherwise a broken storage driver would stop every rollout. */
const detachMs = 60_000;

/**
 * After this many repeated drains in a row that do not reduce the remaining pods, the approval request stays open until an operator
 * answers. The limit exists because each new request notifies operators.
 */
const mostFutileDrains = 5;

interface DrainOptions extends PremiseOption {
  /** The pods that an operator has already agreed to stop. Their disruption budgets still need approval. */
  readonly agreed?: readonly string[];
}

/**
 * Drains a cordoned machine. An operator is asked about PodDisruptionBudgets that block evictions, and separately about pods that cannot be
 * moved. Pods that can run only on this machine keep running during that wait, and a further drain evicts them. An approval request is
 * withdrawn when its cause has ended or a pod can be evicted, and the machine is then drained again. While a request is open, evictions are
 * only dry runs, so that the guards check every real eviction. Returns the pods that remain, each with the reason.
 */
export async function drain(
  machine: string,
  step: Step,
  ports: Serving,
  { agreed, premise }: DrainOptions = {},
): Promise<readonly string[]> {
  const answers: Answers = { budgets: new Set(), pods: new Set(agreed), postponed: new Set() };
  const readApprovals = async (): Promise<DrainApprovals> => ({
    workloads: await approvedWorkloads(machine, step.self.run, ports),
    pods: [...answers.pods],
    budgets: [...answers.budgets],
  });
  // A port that was written for an earlier release cannot preview a drain.
  const preview = async (signal: AbortSignal) => await ports.cluster.previewDrain?.(machine, signal, await readApprovals());
  let fewest = Number.POSITIVE_INFINITY;
  let futile = 0;
  for (let round = 1; ; round += 1) {
    const roundStep = round === 1 ? step : prefixed(step, `drain ${round}: `);
    const report = await evict(machine, { ...(round === 1 ? firstDrain : laterDrain), readApprovals }, roundStep, ports);
    futile = report.left.length < fewest ? 0 : futile + 1;
    fewest = Math.min(fewest, report.left.length);
    const down = needsAnswer(report, answers) ? report.down : undefined;
    const areBack = down && (await restartPinnedPods(machine, down, prefixed(roundStep, "for the wait: "), ports, { premise }));
    const holdUp = { machine, report, answers, preview, premise, retries: futile < mostFutileDrains, down: areBack ? undefined : down };
    const isAgreed = await orBackInService(machine, step, ports, () => askAboutDrain(holdUp, roundStep, ports));
    if (isAgreed && !report.postponed && !down) return report.left;
  }
}

/** Drains a machine whose pinned pods were restarted for a wait. The operator is not asked about the same pods again. */
export async function drainAfterWait(machine: string, step: Step, ports: Serving, { premise }: PremiseOption): Promise<void> {
  const podsOf = (plan: Json): string[] => (isObject(plan) && "left" in plan ? ((Reflect.get(plan, "stops") ?? []) as string[]) : []);
  const agreed = await step.read("List the pods that may be stopped", () => (step.approved?.() ?? []).flatMap(podsOf));
  await drain(machine, step, ports, { agreed, premise });
}

interface Round {
  readonly deadlineMs: number;
  readonly timeout: Duration;
  readApprovals(): Promise<DrainApprovals>;
}

function evict(machine: string, { deadlineMs, readApprovals, timeout }: Round, step: Step, ports: Serving): Promise<Drained> {
  const work = async (signal: AbortSignal, onBlocked: (reason: string) => Promise<void>): Promise<Drained> => {
    const report = await ports.cluster.drain(machine, { deadlineMs, detachMs, onBlocked, approved: await readApprovals() }, signal);
    const { budgets, down, evicted, irreplaceable, left, postponed, undecided } = report;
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
      ...(postponed && { postponed }),
      ...(down && left.length > 0 && { down }),
      ...(down && { stopped: down }),
    };
  };
  return step.run(drainStep, work, { timeout, attempts: 2, guarded: true, planned: { left: [], irreplaceable: [], evicted: 0 } });
}

/**
 * Starts the pinned pods again that a drain has evicted before a long wait, and returns whether they are back. The Node is uncordoned only
 * until they are scheduled, because CloudNativePG and Longhorn release their budgets only on a cordoned Node.
 */
export async function restartPinnedPods(
  machine: string,
  workloads: readonly string[],
  step: Step,
  ports: Serving,
  { premise }: PremiseOption,
): Promise<boolean> {
  // An inherited cordon may keep pods off a broken machine.
  if (step.self.marks.includes("cordon")) return false;
  const areBack = async (signal: AbortSignal): Promise<boolean> => {
    const pods = (await ports.cluster.pods(machine, signal)).filter((pod) => holdsDrain(pod) && !pod.deleting);
    return workloads.every((workload) => pods.some((pod) => stableWorkload(workloadOf(pod)) === workload));
  };
  await removeOwnCordon(machine, step, ports);
  // A workload may have had other pods here, so give the scheduler its longest backoff in any case.
  await step.sleep("Wait for the scheduler", "10s");
  const isDone = await step.until("Wait for the pinned pods", areBack, { every: "2s", within: "2m" });
  await cordon(machine, step, ports, { premise });
  return isDone === true;
}
