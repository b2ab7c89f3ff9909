import type { Diagnosis, LostMachine, Outage } from "#adapters/operator/port.ts";
import { createRuns, createStorms, type RunSummary, timeoutOn } from "#events";
import { fromPicture, readCutOff, readOutage } from "../recovery/controllers/outage.ts";
import { readDiagnosed } from "../repair/controllers/diagnosis/diagnoses.ts";
import { nothingAnswers } from "../shared/rules/journals.ts";
import { inCommon, nextStorms, type StormLimits, stormsIn } from "../shared/rules/storms.ts";
import type { FleetSources } from "./fleet-view.ts";

const clusterMs = 10_000;

/**
 * Whether a recovery is waiting on a machine that is unhealthy but still responds. The recovery does nothing for such a machine until it
 * stops responding.
 */
export const waitsInVain = (run: RunSummary, diagnosis: Diagnosis | undefined): boolean =>
  run.status === "waiting" && run.step?.startsWith(nothingAnswers) === true && diagnosis?.remedy !== undefined;

/**
 * Which machines are unresponsive now, what they have in common, and what is being done about each. Reads the watched Nodes and the fleet
 * picture, and queries the cluster only while no watch is connected.
 */
export async function readLosses({ limits, runtime, ports }: FleetSources & { readonly limits: StormLimits }): Promise<Outage> {
  const seen = ports.cluster.seen();
  const nodes = seen?.reachable ? seen.nodes : await ports.cluster.nodes(timeoutOn(runtime.clock, clusterMs));
  const sources = await fromPicture(runtime, ports.inventory);
  const runs = createRuns(sources.store);
  const [outage, cutOff] = await Promise.all([readOutage(nodes, sources), readCutOff(nodes, sources, limits)]);
  const storms = nextStorms(await createStorms(sources.store).all(), stormsIn(cutOff, limits), runtime.clock.now(), limits.cooldownMs);
  const diagnosed = await readDiagnosed({ runtime, ports });
  const lost = outage.lost.map(async ({ name }): Promise<LostMachine> => {
    const [incident, holder] = await Promise.all([sources.incidents.of(name), sources.claims.holder(name)]);
    const run = holder && (await runs.get(holder.run, name));
    const diagnosis = diagnosed.get(name)?.diagnosis;
    return {
      machine: name,
      ...(incident?.state === "open" ? { since: new Date(incident.openedAt).toISOString() } : {}),
      ...(run ? { state: `${run.function} is ${run.status}: ${run.reason}`, run: run.run } : { state: "no recovery is in progress" }),
      ...(run && diagnosis && waitsInVain(run, diagnosis) && { sick: diagnosis.summary }),
    };
  });
  return {
    now: new Date(runtime.clock.now()).toISOString(),
    lost: await Promise.all(lost),
    of: outage.meant.length,
    common: inCommon(outage),
    storms: storms.map(({ group }) => group),
  };
}
