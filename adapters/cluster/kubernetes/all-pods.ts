import { holdsDrain, type PlacedPod, type PodView } from "../port.ts";
import { textAt } from "./json.ts";
import type { NodeAccess } from "./nodes.ts";
import { indexNodes, labelsAndName, podTerms, volumeTerms } from "./placement.ts";
import { claimOf, fullClaims, isClaimed, podRead, podView } from "./pods.ts";

type MachineOf = (node: string) => string | undefined;

/** The time for all pages of a list in a large cluster. */
const timeoutMs = 240_000;

/** Passes each object of a resource to `visit`, and keeps none in memory. */
async function visitAll({ client }: NodeAccess, resource: string, visit: (object: unknown) => void, signal?: AbortSignal): Promise<void> {
  const path = `/api/v1/${resource}`;
  await client.list({ path, target: path, operation: `list ${resource}`, convert: visit, timeoutMs, signal });
}

/** The pods for which `pick` returns something, by machine. */
async function pickPods<Pod>(
  access: NodeAccess,
  machineOf: MachineOf,
  pick: (object: unknown, node: string) => Pod | undefined,
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, readonly Pod[]>> {
  const picked = new Map<string, Pod[]>();
  const visit = (object: unknown): void => {
    const node = textAt(object, "spec", "nodeName");
    const machine = machineOf(node);
    if (machine === undefined) return;
    const pod = pick(object, node);
    if (pod) picked.set(machine, [...(picked.get(machine) ?? []), pod]);
  };
  await visitAll(access, "pods", visit, signal);
  return picked;
}

/** Implements `Cluster.pets`. An annotation can mark a pet, and no selector matches annotations, so all pods are listed. */
export function readPets(access: NodeAccess, machineOf: MachineOf, signal?: AbortSignal): Promise<ReadonlyMap<string, readonly PodView[]>> {
  const ifPet = (object: unknown): PodView | undefined => {
    const pod = podRead(object, new Set());
    return pod?.irreplaceable === "pet" ? podView(pod) : undefined;
  };
  return pickPods(access, machineOf, ifPet, signal);
}

/** Implements `Cluster.podsByMachine`, with three lists for any number of machines. */
export async function readPodsByMachine(
  access: NodeAccess,
  machineOf: MachineOf,
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, readonly PlacedPod[]>> {
  const nodes: Record<string, string>[] = [];
  const termsByClaim = new Map<string, ReturnType<typeof volumeTerms>>();
  const noteVolume = (volume: unknown): void => {
    if (isClaimed(volume)) termsByClaim.set(claimOf(volume), volumeTerms(volume));
  };
  await Promise.all([
    visitAll(access, "nodes", (node) => nodes.push(labelsAndName(node)), signal),
    visitAll(access, "persistentvolumes", noteVolume, signal),
  ]);
  const fitsElsewhere = indexNodes(nodes);
  const place = (object: unknown, node: string): PlacedPod | undefined => {
    const local = fullClaims(object).filter((claim) => {
      const terms = termsByClaim.get(claim);
      return terms && !fitsElsewhere(terms, node);
    });
    const pod = podRead(object, new Set(local));
    if (!pod || !holdsDrain(pod)) return undefined;
    return { ...podView(pod), isPinned: pod.ofMachine || local.length > 0 || !fitsElsewhere(podTerms(object), node) };
  };
  return await pickPods(access, machineOf, place, signal);
}
