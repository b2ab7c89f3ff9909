import {
  builtinTypeOf,
  configRolloutRequested,
  endingText,
  firmwareRolloutRequested,
  followEndings,
  kubernetesUpgradeRequested,
  lightsout,
  outcomeOfRun,
  type Problem,
  type RunSummary,
  type RuntimeContext,
  rolloutRequested,
} from "#events";

/** The display names of the runs that change many machines, by event type. */
const names: ReadonlyMap<string, string> = new Map([
  [rolloutRequested.type, "Talos rollout"],
  [configRolloutRequested.type, "configuration rollout"],
  [firmwareRolloutRequested.type, "firmware rollout"],
  [kubernetesUpgradeRequested.type, "Kubernetes upgrade"],
]);

/** How long a failed rollout is listed. If nobody retries it within this time, it counts as abandoned. */
const listedMs = 24 * 3_600_000;

/**
 * Returns a function that lists the rollouts that failed and were not retried. Drift alone would miss some of them: a rollout to a version
 * that is not declared may fail without leaving any drift.
 */
export function findFailedRollouts(runtime: Pick<RuntimeContext, "clock" | "store">): (open: readonly RunSummary[]) => Promise<Problem[]> {
  const readEnded = followEndings(runtime, listedMs, ({ event }) => names.has(builtinTypeOf(event)));
  return async (open) => {
    const ended = await readEnded();
    return ended.flatMap((run, index): Problem | [] => {
      const outcome = outcomeOfRun(run);
      const retries = (other: RunSummary): boolean => other.function === run.function && [run.key, "cluster"].includes(other.key);
      if (outcome?.status !== "failed" || open.some(retries) || ended.slice(index + 1).some(retries)) return [];
      return {
        kind: run.event.type === kubernetesUpgradeRequested.type ? "kubernetes-upgrade" : "rollout",
        subject: run.run,
        severity: "normal",
        what: `The ${names.get(run.event.type)} of ${run.key === "cluster" ? "the cluster" : `pool ${run.key}`} failed and has stopped`,
        why: endingText(outcome),
        machines: [],
        hands: "Fix the cause of the failure, then repeat the command that started the run",
        commands: [lightsout("show", run.run)],
        since: run.updatedAt,
      };
    });
  };
}
