import type { Cluster, Picture } from "#adapters/cluster/port.ts";
import { finderOf, type Inventory } from "#adapters/inventory/port.ts";
import { type Controller, createStorms, problemId, type RuntimeContext, readSite, renderProblem, resyncMs, type Storm } from "#events";
import { blackoutRecord } from "../../shared/records/blackout.ts";
import { fleet, nextStorms, type StormLimits, stormsIn } from "../../shared/rules/storms.ts";
import { areSeveralUnknown, fromPicture, readCutOff, readStorms } from "./outage.ts";
import { stormProblem } from "./storm-problem.ts";

/** Minimum time between two checks of the cluster. */
const apartMs = 10_000;

/**
 * Keeps the stored mass failures (storms) up to date, and reports each one with what its machines have in common. Every Lightsout instance
 * may do this at the same time. While the cluster's API does not answer, nothing changes.
 */
export function stormsController(options: {
  cluster: Pick<Cluster, "pods" | "watch">;
  runtime: RuntimeContext;
  inventory: Inventory;
  limits: StormLimits;
}): Controller {
  const { inventory, limits, runtime } = options;
  const { attention, clock, store } = runtime;
  const storms = createStorms(store);
  const sources = { ...runtime, inventory };
  let lookedAt = Number.NEGATIVE_INFINITY;
  /** Whether the store may hold a mass failure, as of the last check. */
  let mayHoldStorms = true;

  const look = async ({ nodes }: Picture) => {
    const outage =
      areSeveralUnknown(nodes) || (mayHoldStorms && nodes.some(({ ready }) => ready === "unknown"))
        ? await readCutOff(nodes, await fromPicture(runtime, inventory), limits)
        : { meant: [], lost: [] };
    const seen = stormsIn(outage, limits);
    if (seen.length === 0 && !mayHoldStorms) return;
    const before = await storms.all();
    // The fleet picture may lag, so the store itself must confirm that a mass failure is over.
    const ends = before.some(({ calm, group }) => calm === undefined && !seen.includes(group));
    const groups = ends ? [...new Set([...seen, ...(await readStorms(nodes, sources, limits))])] : seen;
    // A mass failure that has turned out to be a blackout needs no cooldown, because the network has not failed.
    const cooldownMs = (await blackoutRecord.inPicture(runtime.picture))?.confirmed ? 0 : limits.cooldownMs;
    const next = (now: readonly Storm[]) => nextStorms(now, groups, clock.now(), cooldownMs);
    const after = next(before);
    // Report the mass failures before storing them: if this instance dies in between, another instance reports them again.
    const reported = reportedOf(after);
    for (const { group } of [...before, ...after]) if (!reported.some((storm) => storm.group === group)) await attention.end(idOf(group));
    if (reported.length > 0) {
      const site = await readSite(runtime, finderOf(inventory), [], nodes);
      for (const storm of reported) await attention.raise(renderProblem(await stormProblem(storm, outage, limits, site, options)));
    }
    mayHoldStorms = (await storms.change(next)).length > 0;
  };

  let latest: Picture | undefined;
  let isResting = false;
  return {
    name: "storms",
    task: "check whether too many machines are lost",
    runsOn: "all",
    everyMs: 60_000,
    watch: ({ wake }) =>
      options.cluster.watch((picture) => {
        latest = picture;
        // When the last Nodes become Unknown, no lease renewal follows that would trigger a check, so check at once.
        if (isResting && picture.changed.some(({ ready }) => ready === "unknown")) lookedAt = Number.NEGATIVE_INFINITY;
        if (!picture.reachable || clock.mono() - lookedAt < apartMs) return;
        lookedAt = clock.mono();
        if (mayHoldStorms || areSeveralUnknown(picture.nodes)) wake();
      }),
    async reconcile(): Promise<number | undefined> {
      isResting = false;
      if (!latest?.reachable) return undefined;
      await look(latest);
      isResting = !mayHoldStorms && !areSeveralUnknown(latest.nodes);
      return isResting ? resyncMs : undefined;
    },
  };
}

const idOf = (group: string) => problemId({ kind: "storm", subject: group });

/** Reports one problem per outage: a mass failure of the whole fleet is not reported again for each switch. */
const reportedOf = (storms: readonly Storm[]): readonly Storm[] => {
  const ofFleet = storms.filter(({ group }) => group === fleet);
  return ofFleet.length > 0 ? ofFleet : storms;
};
