import type { KubernetesCluster } from "#adapters/cluster/kubernetes/mod.ts";
import type { OwnedPod } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import { abridged, forEachConcurrently, listed, messageOf, type VmHost } from "#events";
import { maxListedMachines } from "#functions/recovery/controllers/eviction/fates.ts";
import { readPodsWithLocalData } from "#functions/recovery/probes/local-data.ts";
import { findConfined } from "#functions/recovery/rules/confined.ts";
import { fatesOf } from "#functions/recovery/rules/fates.ts";
import { findStranded } from "#functions/recovery/rules/forecast.ts";
import { fatalDomains, powerKindOf } from "#functions/shared/rules/domains.ts";
import { stormsIn } from "#functions/shared/rules/storms.ts";
import { canProveOff } from "#functions/shared/rules/ways.ts";
import type { Config } from "../../schema/schema.ts";
import { machinesOf } from "../../wire/machines.ts";
import { stormLimits } from "../../wire/policy.ts";
import { type DoctorFinding, ok, tryWithin } from "./check.ts";

type Source = Pick<KubernetesCluster, "pods" | "podsWithOwners" | "scheduling">;

const maxPlaces = 8;

/** The host of each VM that has answered. */
type Hosts = ReadonlyMap<string, VmHost>;
type PodsByMachine = ReadonlyMap<string, OwnedPod[]>;

/** The VMs are read after the cluster, so their hosts are passed in later. */
export type Forecast = (hosts: Hosts) => DoctorFinding[];

const placesOf = (machine: Machine, hosts: Hosts): string[] => [machine.name, ...fatalDomains(machine, hosts.get(machine.name))];

async function readPods(machines: readonly Machine[], load: Load, cluster: Source, signal: AbortSignal): Promise<PodsByMachine> {
  const pods = new Map<string, OwnedPod[]>();
  await forEachConcurrently(machines, 8, async ({ name, node }) => {
    if (load.nodes.get(node)?.ready) pods.set(name, await readPodsWithLocalData(name, cluster, signal));
  });
  return pods;
}

/** Fails each machine and each domain in turn, and returns the workloads that would keep no pod. */
function failEach(config: Config, load: Load, pods: PodsByMachine, hosts: Hosts, cluster: Source): Map<string, string[]> {
  const all = machinesOf(config);
  const machines = all.filter(({ name }) => pods.has(name));
  const hasUnknownSpares = all.some((machine) => Object.hasOwn(config.scale, machine.pool) && !pods.has(machine.name));
  const around = { nodes: load.nodes, coming: [], sleepers: [], selects: cluster.scheduling.selects, lacksDevices: true, hasUnknownSpares };
  const strandedBy = (place: string): string[] => {
    const lost = machines.filter((machine) => placesOf(machine, hosts).includes(place));
    const onFailedHost = new Set(lost.flatMap(({ name }) => (powerKindOf(place) === "host" && hosts.has(name) ? name : [])));
    const isMassFailure = stormsIn({ lost, meant: machines, onFailedHost }, stormLimits(config)).length > 0;
    const failure = {
      nodes: lost.map(({ node }) => node),
      evictsEarly: !isMassFailure && lost.every(({ evictAfter }) => evictAfter !== undefined),
      // A BMC loses its power together with its machine. That is also true of the BMC of a host.
      canFence: !isMassFailure && !powerKindOf(place) && lost.every(canProveOff),
      takesAllGpus: !hasUnknownSpares && lost.some(({ gpus }) => gpus > 0) && all.every((one) => one.gpus === 0 || lost.includes(one)),
    };
    const displaced = lost.flatMap((machine) => pods.get(machine.name) ?? []);
    return findStranded(failure.nodes, fatesOf(failure, displaced, around), load);
  };
  return new Map([...new Set(machines.flatMap((machine) => placesOf(machine, hosts)))].map((place) => [place, strandedBy(place)]));
}

function forecastSite(config: Config, load: Load, pods: PodsByMachine | undefined, hosts: Hosts, cluster: Source): DoctorFinding[] {
  const machines = machinesOf(config);
  const places = new Map(machines.map((machine) => [machine.node, placesOf(machine, hosts)]));
  const stranded = pods ? failEach(config, load, pods, hosts, cluster) : findConfined(load, (node) => places.get(node) ?? []);
  const limits = [
    ...(pods ? [] : ["Room and fencing are not checked in a fleet of this size"]),
    ...(Object.keys(config.scale).length > 0 ? ["Sleeping machines are not checked"] : []),
  ];
  const describe = (kind: string, names: readonly string[]): DoctorFinding => {
    const worstFirst = names
      .map((name) => ({ name, workloads: stranded.get(name) ?? [] }))
      .filter(({ workloads }) => workloads.length > 0)
      .sort((a, b) => b.workloads.length - a.workloads.length);
    const lines = worstFirst.map(({ name, workloads }) => `without ${name}: ${listed(workloads)}`);
    const seen =
      lines.length === 0
        ? `no workload is known to depend on a single ${kind}`
        : `these workloads would stay down ${abridged(lines, maxPlaces, "; ")}`;
    return ok(`if a ${kind} fails`, [seen, ...limits].join(". "));
  };
  const names = machines.map(({ name }) => name);
  const domains = [...new Set(machines.flatMap((machine) => [...machine.domains, ...fatalDomains(machine, hosts.get(machine.name))]))];
  return [describe("machine", names), ...(domains.length > 0 ? [describe("domain", domains)] : [])];
}

/** Lists the workloads that would not come back after one failure. That is never a warning, because a single GPU machine is a choice. */
export async function checkForecast(config: Config, cluster: Source, withinMs: number): Promise<Forecast> {
  const done = await tryWithin(withinMs, async (signal): Promise<Forecast> => {
    const load = await cluster.scheduling.list?.(signal);
    if (!load) return () => [];
    const machines = machinesOf(config);
    const pods = machines.length <= maxListedMachines ? await readPods(machines, load, cluster, signal) : undefined;
    return (hosts) => forecastSite(config, load, pods, hosts, cluster);
  });
  return "found" in done ? done.found : () => [ok("if a machine fails", `not checked: ${messageOf(done.error)}`)];
}
