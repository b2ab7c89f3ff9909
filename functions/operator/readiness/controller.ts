import { type AttentionEntry, type Controller, type Problem, resyncMs, traitsOf } from "#events";
import { createVerdictCache } from "../verdict-cache.ts";
import { readinessProblems } from "./problems.ts";
import { keepSurvey, type SurveySources, surveyReadiness } from "./survey.ts";

/** After a start, the first readings arrive within seconds. */
const startingMs = 2000;

/** Checks regularly whether each machine would be recovered, and reports lasting obstacles that no operator intended. */
export function readinessController(sources: SurveySources, intervalMs?: number): Controller {
  const { runtime } = sources;
  const startedAt = runtime.clock.mono();
  const cache = createVerdictCache(resyncMs);
  let problems: readonly Problem[] | undefined;
  // A larger fleet is checked less often: at 10,000 machines, every four minutes.
  const everyMs = intervalMs ?? 60_000 * Math.min(4, Math.max(1, sources.ports.inventory.machines().length / 2500));
  return {
    name: "readiness",
    task: "check whether machines can be recovered",
    runsOn: "all",
    everyMs,
    gatherMs: 1000,
    // Large fleets spend at most 2 % of the time here, however often settings change.
    minPauseMs: (tookMs) => Math.min(50 * tookMs, everyMs),
    watch({ wake }): () => void {
      // Every machine is unknown until the first survey.
      keepSurvey(runtime, []);
      return runtime.picture.onChange((bucket) => bucket === "settings" && wake());
    },
    async reconcile(): Promise<number | undefined> {
      const surveyed = await surveyReadiness({ ...sources, cache });
      keepSurvey(runtime, surveyed);
      const codes = new Set(surveyed.map(({ readiness }) => readiness.code));
      // Missing readings do not show that a problem has ended.
      problems = codes.has("cluster") || codes.has("stale") ? undefined : readinessProblems(surveyed);
      const ageMs = runtime.clock.mono() - startedAt;
      return !problems || codes.has("unread") ? Math.min(startingMs + ageMs, everyMs) : undefined;
    },
    async problems(): Promise<readonly Problem[] | undefined> {
      // A survey in the first moments of an API outage blames the guards, and that entry would stay until the API is back.
      if (sources.ports.cluster.seen()?.reachable === false && problems?.some(({ subject }) => subject === "unchecked")) return undefined;
      if (!problems?.some(({ kind }) => kind === "quorum")) return problems;
      // Drop the `quorum` problem if a listed problem explains it. The attention list merges problems by machine, which does not work here:
      // the problem of one etcd member blocks the recovery of the other control planes.
      const listed = await runtime.picture.records<AttentionEntry>("attention");
      const isExplained = listed.values().some(({ value }) => traitsOf(value.kind ?? "").explains?.includes("quorum"));
      return problems?.filter(({ kind }) => kind !== "quorum" || !isExplained);
    },
  };
}
