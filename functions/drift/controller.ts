import type { Controller, Worker } from "#events";
import { compareAfterTrials, compareChanged } from "./comparisons.ts";
import { findDrift } from "./problems.ts";
import { propose } from "./proposals.ts";
import { createSurvey, isChanging, type Surveying } from "./survey.ts";

/**
 * Keeps the reports of drift up to date and, with `upgrade.propose`, proposes rollouts. It compares states, so it also finds what was
 * declared while Lightsout was down. Its problems are the drift that is left to people.
 */
export function driftController(
  worker: Worker,
  ports: Surveying,
  { everyMs = 15_000, hasCluster = true }: { readonly everyMs?: number | undefined; readonly hasCluster?: boolean } = {},
): Controller {
  const { runtime } = worker;
  const survey = createSurvey(runtime, ports, hasCluster);
  const reconcile = async (): Promise<void> => {
    const proposes = ports.policy.upgrade.propose === true;
    const found = await survey();
    if (!found) return;
    await compareAfterTrials(found, worker);
    const isCompared = !isChanging(found) && (await compareChanged(found, proposes, worker));
    // A comparison may have ended since the survey began.
    await propose((proposes && isCompared && (await survey())) || found, { proposes, isCompared }, worker);
  };
  return {
    name: "drift",
    task: "compare the machines with their declared state",
    runsOn: "leader",
    everyMs,
    reconcile,
    problems: findDrift(survey, runtime, ports),
  };
}
