import type { Cluster } from "#adapters/cluster/port.ts";
import {
  acceptableProblems,
  type Fault,
  filterAsync,
  ignoreDeviceFailure,
  type Problem,
  type RuntimeContext,
  type SiteController,
} from "#events";
import { trustNow } from "../../shared/fleet/restrictions.ts";
import { describeDependency } from "./problems.ts";
import { faultOf, keepDependencies, subjectOf } from "./records.ts";
import type { ClusterAddresses, Dependency } from "./rules/find.ts";
import { type DependencySources, exposedBy, hostsOf, surveyDependencies } from "./survey.ts";

const everyMs = 5 * 60_000;
const retryMs = 30_000;

type DependencyFault = Fault & { readonly dependency: Dependency };

function describe(faults: readonly [DependencyFault, ...DependencyFault[]]): Omit<Problem, "kind" | "subject"> {
  const unprotected = faults.flatMap(({ machine }) => machine ?? []);
  return describeDependency(faults[0].dependency, unprotected);
}

/** Reports the servers that Lightsout needs and that run in the cluster that it manages. */
export function dependenciesController(
  runtime: Pick<RuntimeContext, "picture" | "settings" | "store">,
  cluster: Pick<Cluster, "nodes" | "seen" | "services">,
  sources: DependencySources,
): SiteController {
  const { inventory, resolver } = sources;
  /** The last known Nodes and Services. They are kept while the API is down, which is when the dependencies matter. */
  let seen: Pick<ClusterAddresses, "nodes" | "services"> | undefined;
  let faults: readonly DependencyFault[] | undefined;

  async function readCluster(signal: AbortSignal): Promise<typeof seen> {
    const picture = cluster.seen();
    const nodes = picture?.reachable ? picture.nodes : await cluster.nodes(signal);
    return { nodes, services: (await cluster.services(signal)) ?? [] };
  }

  async function faultsOf(dependency: Dependency): Promise<DependencyFault[]> {
    const mayAct = async (machine: string): Promise<boolean> => (await trustNow(machine, runtime.settings, inventory)).set !== "observe";
    const unprotected = await filterAsync(exposedBy(dependency, inventory), mayAct);
    if (unprotected.length > 0) return unprotected.map((machine) => ({ ...faultOf(dependency, machine), dependency }));
    // The severity is the key, so that an operator's acceptance ends if news becomes a fault because the last alternative is gone.
    return [{ subject: subjectOf(dependency), key: describeDependency(dependency, []).severity, dependency }];
  }

  return {
    name: "dependencies",
    task: "check whether it depends on the cluster",
    runsOn: "all",
    source: "dependencies",
    everyMs,
    async reconcile({ signal }): Promise<number | undefined> {
      // Listing the endpoints reads the kubeconfig and visits every machine, so a round does it once.
      const endpoints = sources.endpoints();
      const current = { ...sources, endpoints: () => endpoints };
      const unresolved = hostsOf(current).filter((host) => resolver.known(host).length === 0);
      const [read] = await Promise.all([readCluster(signal).catch(ignoreDeviceFailure), resolver.refresh(unresolved, signal)]);
      seen = read ?? seen;
      const found = await surveyDependencies(current, seen ?? { nodes: [], services: [] });
      keepDependencies(runtime, found);
      // If the API has not answered since this instance started, leave the listed problems as they are.
      if (seen) faults = (await Promise.all(found.map(faultsOf))).flat();
      return read ? undefined : retryMs;
    },
    problems: async () => faults && acceptableProblems(runtime, "dependency", faults, describe),
  };
}
