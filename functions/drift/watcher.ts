import { explain, type Source, type Stop, startPolling, type Worker, whileLeading } from "#events";
import { findDrift } from "./attention.ts";
import { compareAfterTrials, compareChanged } from "./comparisons.ts";
import { propose } from "./proposals.ts";
import { createSurvey, isChanging, type Surveying } from "./survey.ts";

/**
 * Keeps the reports of drift up to date and, with `upgrade.propose`, proposes rollouts. It compares states, so it also finds what was
 * declared while Lightsout was down. `find` lists the drift that is left to people.
 */
export function watchDrift(
  worker: Worker,
  ports: Surveying,
  { everyMs = 15_000, hasCluster = true }: { readonly everyMs?: number | undefined; readonly hasCluster?: boolean } = {},
): { readonly find: Source; readonly stop: Stop } {
  const { runtime } = worker;
  const survey = createSurvey(runtime, ports, hasCluster);
  const round = async () => {
    const proposes = ports.policy.upgrade.propose === true;
    const found = await survey();
    if (!found) return;
    await compareAfterTrials(found, worker);
    const isCompared = !isChanging(found) && (await compareChanged(found, proposes, worker));
    // A comparison may have ended since the survey began.
    await propose((proposes && isCompared && (await survey())) || found, { proposes, isCompared }, worker);
  };
  let trouble: string | undefined;
  const poll = async () => {
    const now = await round().then(() => undefined, explain);
    if (now !== undefined && now !== trouble) runtime.log.note("warn", `cannot compare the machines with what is declared: ${now}`);
    trouble = now;
  };
  const stop = whileLeading(runtime, () => startPolling(runtime.clock, poll, () => everyMs), everyMs);
  return { find: findDrift(survey, runtime, ports), stop };
}
