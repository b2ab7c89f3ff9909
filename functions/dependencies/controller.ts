import type { Cluster } from "#adapters/cluster/port.ts";
import { type Controller, filterAsync, ignoreDeviceFailure, type Problem, type RuntimeContext } from "#events";
import { trustNow } from "../fleet/restrictions.ts";
import { dependencyProblem } from "./problems.ts";
import { keepDependencies } from "./records.ts";
import type { ClusterAddresses, Dependency } from "./rules/find.ts";
import { type DependencySources, exposedBy, hostsOf, surveyDependencies } from "./survey.ts";

const everyMs = 5 * 60_000;
const retryMs = 30_000;

/** Reports the servers that Lightsout needs and that run in the cluster that it manages. */
export function dependenciesController(
  runtime: Pick<RuntimeContext, "clock" | "picture" | "settings">,
  cluster: Pick<Cluster, "nodes" | "seen" | "services">,
  sources: DependencySources,
): Controller {
  const { inventory, resolver } = sources;
  /** Kept while the API is down, which is when the dependencies matter. */
  let seen: Pick<ClusterAddresses, "nodes" | "services"> | undefined;
  let dependencies: readonly Dependency[] | undefined;

  async function readCluster(signal: AbortSignal): Promise<typeof seen> {
    const picture = cluster.seen();
    const nodes = picture?.reachable ? picture.nodes : await cluster.nodes(signal);
    return { nodes, services: (await cluster.services?.(signal)) ?? [] };
  }

  async function problemOf(dependency: Dependency): Promise<Problem> {
    const mayAct = async (machine: string): Promise<boolean> => (await trustNow(machine, runtime.settings, inventory)).set !== "observe";
    return dependencyProblem(dependency, await filterAsync(exposedBy(dependency, inventory), mayAct));
  }

  return {
    name: "dependencies",
    task: "check whether it depends on the cluster",
    runsOn: "all",
    everyMs,
    async reconcile({ signal }): Promise<number | undefined> {
      const unresolved = hostsOf(sources).filter((host) => resolver.known(host).length === 0);
      const [read] = await Promise.all([readCluster(signal).catch(ignoreDeviceFailure), resolver.refresh(unresolved, signal)]);
      seen = read ?? seen;
      const found = await surveyDependencies(sources, seen ?? { nodes: [], services: [] });
      keepDependencies(runtime, found);
      // After a start without the API, the problems that are listed stay.
      if (seen) dependencies = found;
      return read ? undefined : retryMs;
    },
    problems: async () => dependencies && Promise.all(dependencies.map(problemOf)),
  };
}
