import { stableWorkload } from "#adapters/cluster/port.ts";
import { type ControllerContext, isSameJson, type Problem, type RuntimeContext, type SiteController } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { sizesOfSuspects } from "../../shared/probes/workload-sizes.ts";
import { coverageKey, patternsRecord, readOutageLog } from "../../shared/records/outages.ts";
import type { OutageRecord } from "../../shared/rules/outage.ts";
import { patternRow, problemsOfPatterns } from "./problems.ts";
import { countedOutages, findPatterns, ownOutages, sharedTraits } from "./rules/patterns.ts";

const maxStored = 100;
const settleMs = 3 * 60_000;

/** Finds repeat offenders, and causes that the outages of several machines share. */
export function outagePatternsController(
  runtime: RuntimeContext,
  { cluster, inventory }: Pick<Ports, "cluster" | "inventory">,
): SiteController {
  const { clock, picture, store } = runtime;
  let problems: Problem[] | undefined;
  /** The number of machines of each workload. It is cached, because counting lists all pods in the workload's namespace. */
  let sizeByOwner = new Map<string, number>();

  async function readSizes(counted: readonly OutageRecord[], signal: AbortSignal): Promise<Map<string, number>> {
    const owners = sharedTraits("workload", counted).flatMap(
      ({ outages, subject }) => outages.at(-1)?.suspects.find((name) => stableWorkload(name) === subject) ?? [],
    );
    const missing = owners.filter((name) => !sizeByOwner.has(name));
    const read = await sizesOfSuspects(missing, cluster, signal);
    const wanted = new Set(owners);
    sizeByOwner = new Map([...sizeByOwner, ...read].filter(([name]) => wanted.has(name)));
    return new Map([...sizeByOwner].map(([name, size]) => [stableWorkload(name), size]));
  }

  return {
    name: "outage-patterns",
    task: "find repeated outages",
    runsOn: "leader",
    source: "outage-patterns",
    everyMs: 5 * 60_000,
    minPauseMs: () => 60_000,
    lead({ wake }: ControllerContext): () => void {
      const unsubscribe = picture.onChange((bucket, key) => bucket === "outages" && key !== coverageKey && wake());
      return () => {
        problems = undefined;
        unsubscribe();
      };
    },
    async reconcile({ signal }): Promise<number | undefined> {
      const { machines, outages } = await readOutageLog(runtime);
      // A new outage may still turn out to be part of a mass failure, so it is not counted yet. Meanwhile it is reported as another
      // problem.
      const isSettled = ({ end, start }: OutageRecord): boolean => end !== undefined || clock.now() - start > settleMs;
      const all = countedOutages(outages, machines, clock.now()).filter(({ machine }) => inventory.has(machine));
      const counted = all.filter(isSettled);
      const patterns = findPatterns(counted, machines, await readSizes(ownOutages(counted), signal));
      const offenders = patterns.flatMap(({ kind, subject }) => (kind === "machine" ? subject : []));
      const next = { offenders, patterns: patterns.slice(0, maxStored).map(patternRow) };
      await patternsRecord.change(store, (known = { offenders: [], patterns: [] }) => (isSameJson(known, next) ? undefined : next));
      problems = problemsOfPatterns(patterns, clock.now());
      return counted.length < all.length ? settleMs : undefined;
    },
    problems: async () => problems,
  };
}
