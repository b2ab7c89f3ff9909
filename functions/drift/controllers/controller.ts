import type { Cluster } from "#adapters/cluster/port.ts";
import { resyncMs, type SiteController, storeChanges, type Worker, withRest } from "#events";
import { nodeChanges } from "../../shared/fleet/node-changes.ts";
import { compareAfterTrials, compareChanged } from "./comparisons.ts";
import { driftSource, findDrift } from "./problems.ts";
import { propose } from "./proposals.ts";
import { createSurvey, isChanging, type Surveying } from "./survey.ts";

interface Options {
  readonly everyMs?: number | undefined;
  readonly hasCluster?: boolean;
  /** The source of Node changes. By default, the controller starts its own watch. */
  readonly observed?: Pick<Cluster, "watch">;
}

/**
 * Keeps the drift reports up to date and, with `upgrade.propose`, proposes rollouts. The controller compares states, so it also finds
 * changes that were declared while Lightsout was down. It reports a problem for drift that the operator has to fix.
 */
export function driftController(
  worker: Worker,
  ports: Surveying,
  { everyMs = 15_000, hasCluster = true, observed = ports.cluster }: Options = {},
): SiteController {
  const { runtime } = worker;
  const survey = createSurvey(runtime, ports, hasCluster);
  const reconcile = async (): Promise<number | undefined> => {
    const proposes = ports.policy.upgrade.propose === true;
    const found = await survey();
    if (!found) return undefined;
    await compareAfterTrials(found, worker);
    const isCompared = !isChanging(found) && (await compareChanged(found, proposes, worker));
    // A comparison may have ended since the survey began.
    await propose((proposes && isCompared && (await survey())) || found, { proposes, isCompared }, worker);
    // No event announces an edit to a declared configuration file, so keep polling while proposals are enabled or a difference is reported.
    const watchesFiles = proposes || found.machines.some(({ seen }) => seen.reported.length > 0);
    return watchesFiles ? undefined : resyncMs;
  };
  return withRest(
    { clock: runtime.clock, inputs: [...storeChanges(runtime), nodeChanges(observed)], settles: true },
    {
      name: "drift",
      task: "compare the machines with their declared state",
      runsOn: "leader",
      source: driftSource,
      isDerived: true,
      everyMs,
      reconcile,
      problems: findDrift(survey, runtime, ports),
    },
  );
}
