import type { OwnedPod } from "#adapters/cluster/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import { ignoreDeviceFailure, timeoutOn } from "#events";
import { asHost, asSleeper } from "../../../scaling/planner/up.ts";
import type { Ports } from "../../../shared/define/define.ts";
import { takesPods } from "../../../shared/fleet/fleet.ts";
import { readFleet, type ScalingSources } from "../../../shared/fleet/read-fleet.ts";
import { type Failure, type Fate, fatesOf, isWorkload, whyPodStays } from "../../rules/fates.ts";
import type { Around } from "../../rules/room.ts";
import { findJustMoved } from "../suspect-workloads.ts";

export type FateSources = ScalingSources & { readonly ports: Pick<Ports, "cluster"> };

/** Pods are watched only if a pool scales. Other sites list all pods on demand, up to this many machines. */
export const maxListedMachines = 100;
const listWithinMs = 5000;

/** The machines that are starting, or that Lightsout or cluster-autoscaler would wake for a pending pod. */
async function readSpares(lost: string, { nodes }: Load, sources: FateSources): Promise<Omit<Around, "nodes" | "selects">> {
  if (sources.ports.policy.scale.size === 0) return { coming: [], sleepers: [] };
  const { members } = await readFleet(sources);
  const absent = [...members.values()].filter(({ machine, name }) => name !== lost && !takesPods(nodes.get(machine.node)));
  const spares = absent
    .filter(({ scale, state }) => (state === "asleep" || state === "leaving") && scale && scale.by !== "orders")
    .filter(({ observed, poolStopped, restricted }) => !observed && !poolStopped && !restricted);
  return {
    coming: absent.filter(({ state }) => state === "waking").flatMap(asHost),
    sleepers: spares.flatMap(asSleeper),
    hasUnknownSpares: spares.some(({ learned }) => !learned.template),
  };
}

/** Reads where a machine's pods could go; `undefined` if that cannot be read quickly. */
export async function readAround(machine: string, sources: FateSources): Promise<Around | undefined> {
  const { inventory, scheduling } = sources.ports;
  const watched = scheduling.seen();
  if (!watched && inventory.machines().length > maxListedMachines) return undefined;
  const load = watched ?? (await scheduling.list?.(timeoutOn(sources.runtime.clock, listWithinMs)).catch(ignoreDeviceFailure));
  return load && { ...(await readSpares(machine, load, sources)), nodes: load.nodes, selects: scheduling.selects, lacksDevices: !watched };
}

function hasAllGpus(machine: string, { cluster, inventory, policy }: FateSources["ports"]): boolean {
  const { gpus, node } = inventory.machine(machine);
  const nodes = cluster.seen()?.nodes ?? [];
  // A sleeping machine has no Node, and its GPUs need not be declared.
  if (inventory.machines().some((other) => other.name !== machine && (other.gpus > 0 || policy.scale.has(other.pool)))) return false;
  if (nodes.some((other) => other.name !== node && other.gpus.capacity > 0)) return false;
  return gpus > 0 || nodes.some((own) => own.gpus.capacity > 0);
}

/** What would become of a machine's pods if it failed now. */
export async function readFates(
  machine: string,
  known: Pick<Failure, "canFence" | "evictsEarly"> & { readonly pods: readonly OwnedPod[]; readonly around: Around | undefined },
  { ports, runtime }: Omit<FateSources, "stopFile">,
): Promise<Map<string, Fate>> {
  const { around, canFence, evictsEarly, pods } = known;
  const stateless = pods.filter((pod) => evictsEarly && isWorkload(pod) && whyPodStays(pod) === undefined);
  const justMoved = await findJustMoved(machine, stateless, runtime);
  const takesAllGpus = (!around || around.lacksDevices === true) && pods.some(({ risk }) => risk === "gpu") && hasAllGpus(machine, ports);
  return fatesOf({ nodes: [ports.inventory.machine(machine).node], canFence, evictsEarly, justMoved, takesAllGpus }, pods, around);
}
