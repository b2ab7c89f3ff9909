import { holdsDrain, isKept, type PodView, podName } from "#adapters/cluster/port.ts";
import type { PlannedRun } from "#adapters/operator/port.ts";
import { type Clock, drainStep, explain, listed, timeoutOn } from "#events";
import type { Ports } from "../shared/define/define.ts";

const timeoutMs = 5000;

const namesOf = (pods: readonly PodView[]): string => listed(pods.map(podName));

function drainText(pods: readonly PodView[]): string {
  const affected = pods.filter(holdsDrain);
  const { evicted, kept } = Object.groupBy(affected, (pod) => (isKept(pod) ? "kept" : "evicted"));
  return [
    evicted ? `evict ${namesOf(evicted)}` : "no pods to evict",
    ...(kept ? [`cannot move ${namesOf(kept)}, so it asks before it stops them`] : []),
  ].join("; ");
}

/** Adds the pod names to the drain step of a built-in function's plan. Planning does not execute that step, so the pods are read here. */
export async function withDrainedPods(
  plan: PlannedRun,
  machine: string,
  { cluster }: Pick<Ports, "cluster">,
  clock: Clock,
): Promise<PlannedRun> {
  const drain = plan.steps.find(({ step }) => step === drainStep || step.endsWith(`: ${drainStep}`));
  if (!drain) return plan;
  const says = await cluster
    .pods(machine, timeoutOn(clock, timeoutMs))
    .then(drainText, (error: unknown) => `cannot list the pods: ${explain(error)}`);
  return { ...plan, steps: plan.steps.map((step) => (step === drain ? { ...step, says } : step)) };
}
