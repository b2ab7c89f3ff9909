import type { KubernetesCluster } from "#adapters/cluster/kubernetes/mod.ts";
import type { OwnedPod } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import { abridged, forEachConcurrently, listed, messageOf } from "#events";
import { maxListedMachines } from "#functions/recovery/controllers/eviction/fates.ts";
import { readPodsWithLocalData } from "#functions/recovery/probes/local-data.ts";
import { findConfined } from "#functions/recovery/rules/confined.ts";
import { fatesOf } from "#functions/recovery/rules/fates.ts";
import { findStranded } from "#functions/recovery/rules/forecast.ts";
import { stormsIn } from "#functions/shared/rules/storms.ts";
import { canProveOff } from "#functions/shared/rules/ways.ts";
import type { Config } from "../../schema/schema.ts";
import { machinesOf } from "../../wire/machines.ts";
import { stormLimits } from "../../wire/policy.ts";
import { type DoctorFinding, ok, tryWithin } from "./check.ts";

type Source = Pick<KubernetesCluster, "pods" | "podsWithOwners" | "scheduling">;

const maxPlaces = 8;
const powerKindOf = (domain: string): string | undefined => /^(pdu|ups|host):/.exec(domain)?.[1];

/** The domains whose failure takes the machine down. A machine with two PDUs or two UPSes survives the loss of one. */
const fatalDomains = ({ domains }: Machine): string[] =>
  domains.filter(
    (domain) => !powerKindOf(domain) || !domains.some((other) => other !== domain && powerKindOf(other) === powerKindOf(domain)),
  );

const placesOf = (machine: Machine): string[] => [machine.name, ...fatalDomains(machine)];

/** Fails each machine and each domain in turn, and returns the workloads that would keep no pod. */
async function failEach(config: Config, load: Load, cluster: Source, signal: AbortSignal): Promise<Map<string, string[]>> {
  const all = machinesOf(config);
  const machines = all.filter(({ node }) => load.nodes.get(node)?.ready);
  const pods = new Map<Machine, OwnedPod[]>();
  await forEachConcurrently(machines, 8, async (machine) => {
    pods.set(machine, await readPodsWithLocalData(machine.name, cluster, signal));
  });
  const hasUnknownSpares = all.some((machine) => Object.hasOwn(config.scale, machine.pool) && !pods.has(machine));
  const around = { nodes: load.nodes, coming: [], sleepers: [], selects: cluster.scheduling.selects, lacksDevices: true, hasUnknownSpares };
  const strandedBy = (place: string): string[] => {
    const lost = machines.filter((machine) => placesOf(machine).includes(place));
    const isMassFailure = stormsIn({ lost, meant: machines }, stormLimits(config)).length > 0;
    const failure = {
      nodes: lost.map(({ node }) => node),
      evictsEarly: !isMassFailure && lost.every(({ evictAfter }) => evictAfter !== undefined),
      // A BMC loses its power together with its machine.
      canFence: !isMassFailure && !powerKindOf(place) && lost.every(canProveOff),
      takesAllGpus: !hasUnknownSpares && lost.some(({ gpus }) => gpus > 0) && all.every((one) => one.gpus === 0 || lost.includes(one)),
    };
    const displaced = lost.flatMap((machine) => pods.get(machine) ?? []);
    return findStranded(failure.nodes, fatesOf(failure, displaced, around), load);
  };
  return new Map([...new Set(machines.flatMap(placesOf))].map((place) => [place, strandedBy(place)]));
}

async function forecastSite(config: Config, cluster: Source, signal: AbortSignal): Promise<DoctorFinding[]> {
  const load = await cluster.scheduling.list?.(signal);
  if (!load) return [];
  const machines = machinesOf(config);
  const isSmall = machines.length <= maxListedMachines;
  const places = new Map(machines.map((machine) => [machine.node, placesOf(machine)]));
  const stranded = isSmall ? await failEach(config, load, cluster, signal) : findConfined(load, (node) => places.get(node) ?? []);
  const limits = [
    ...(isSmall ? [] : ["Room and fencing are not checked in a fleet of this size"]),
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
  const domains = [...new Set(machines.flatMap((machine) => machine.domains))];
  return [describe("machine", names), ...(domains.length > 0 ? [describe("domain", domains)] : [])];
}

/** Lists the workloads that would not come back after one failure. That is never a warning, because a single GPU machine is a choice. */
export async function checkForecast(config: Config, cluster: Source, withinMs: number): Promise<DoctorFinding[]> {
  const done = await tryWithin(withinMs, (signal) => forecastSite(config, cluster, signal));
  return "found" in done ? done.found : [ok("if a machine fails", `not checked: ${messageOf(done.error)}`)];
}
