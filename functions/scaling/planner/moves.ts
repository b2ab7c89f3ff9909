import type { Amounts, BoundPod, NodeLoad, PendingPod, Pod } from "#adapters/scheduling/port.ts";
import type { Member } from "../../shared/fleet/fleet.ts";
import { byText } from "../rules/packing.ts";
import { type Host, type Placing, place } from "../rules/placement.ts";
import { createHostFinder, createRivalFinder, type Effort, fewestInTheWay, isWithin, roomWithout } from "./in-the-way.ts";
import { keepingOff } from "./tried.ts";

/** The pods that must leave a machine so that a pending pod fits there. */
export interface Move {
  readonly pod: PendingPod;
  readonly machine: string;
  readonly node: NodeLoad;
  readonly evicts: readonly BoundPod[];
  /** The sleeping machines that this move and the earlier ones need. Set when the move is confirmed. */
  readonly wakes?: readonly string[];
}

export interface MoveSearch {
  /** The pods that need room, the most urgent first. */
  readonly pods: readonly PendingPod[];
  /** The machines on which room may be made. */
  readonly sources: readonly Member[];
  /** Where evicted pods may go. Its `pods` must keep their room. */
  readonly around: Placing;
  /** Whether a pod may be evicted at all, and whether it may be evicted for this pending pod. */
  readonly isMovable: (other: BoundPod) => boolean;
  readonly mayEvict: (other: BoundPod, pod: PendingPod, machine: string) => boolean;
}

/** Further moves are planned when these are done. */
const maxMoves = 8;
/** Each candidate is confirmed by a placement on the whole cluster. These limit the failed ones, in a search and for one pod. */
const maxMisses = 12;
const maxMissesOfPod = 4;
/** The best move for a pod is chosen among those on this many machines. */
const maxCompared = 200;

/** Keeps a search linear in the size of the cluster. A small cluster never reaches the limit. */
export const effortFor = (machines: number): Effort => ({ left: 50_000 + 50 * machines });

/**
 * The cluster after these moves, with the pending and the evicted pods still to be placed. An evicted pod counts as a pod of the workload
 * that needs its room, which thereby becomes the cause of any wake.
 */
export function afterMoves(around: Placing, moves: readonly Move[]): Placing {
  const byNode = Map.groupBy(moves, ({ node }) => node.template.node);
  const keepOff = keepingOff([...byNode.keys()]);
  const emptied = (host: Host): Host => {
    const here = byNode.get(host.template.node);
    if (!here?.[0]) return host;
    const { node } = here[0];
    const gone = here.flatMap(({ evicts }) => evicts);
    return { ...host, free: roomWithout(node, gone, around.selects), pods: node.pods.filter((pod) => !gone.includes(pod)) };
  };
  const pods = moves.flatMap(({ evicts, pod }) => [pod, ...evicts.map((other) => ({ ...keepOff(other), workload: pod.workload }))]);
  return {
    ...around,
    serving: around.serving.map(emptied),
    coming: around.coming.map(emptied),
    pods: [...around.pods.map(keepOff), ...pods],
  };
}

function totalFree({ coming, serving, sleepers }: Placing): Amounts {
  const total: Record<string, number> = {};
  const rooms = [...[...serving, ...coming].map(({ free }) => free), ...sleepers.map(({ template }) => template.room)];
  for (const { amounts } of rooms) for (const name in amounts) total[name] = (total[name] ?? 0) + (amounts[name] ?? 0);
  return total;
}

/** Finds moves that are all possible together, each with as few evictions as it can. Reads and changes nothing. */
export function findMoves(search: MoveSearch): Move[] {
  // A move creates no capacity, so the search ends here on a full cluster.
  const free = totalFree(search.around);
  const pods = search.pods.filter(({ shape }) => isWithin(shape.requests, free));
  if (pods.length === 0) return [];
  const candidatesFor = createCandidateFinder({ ...search, pods });
  const moves: Move[] = [];
  let misses = 0;

  const moveFor = (pod: PendingPod): Move | undefined => {
    /** The workloads whose eviction a placement has ruled out, for example because of their affinities. */
    const stuck = new Set<string>();
    for (let attempt = 0; attempt < maxMissesOfPod; attempt += 1) {
      const [move] = candidatesFor(pod, moves, stuck);
      if (!move) break;
      const placing = afterMoves(search.around, [...moves, move]);
      const { on, wakes } = place(placing);
      if (on.size === placing.pods.length) return { ...move, wakes: wakes.map(({ machine }) => machine) };
      misses += 1;
      // If the evicted pods all have room, the pending pod may need one of them as its neighbour.
      const homeless = move.evicts.filter(({ name }) => !on.has(name));
      for (const { workload } of homeless.length > 0 ? homeless : move.evicts) stuck.add(workload);
    }
    return undefined;
  };

  const hopeless = new Set<string>();
  for (const pod of pods) {
    if (moves.length >= maxMoves || misses >= maxMisses) break;
    const kind = `${pod.shape.id} ${pod.priority}`;
    if (hopeless.has(kind) || hopeless.has(`${kind} ${pod.workload}`)) continue;
    const missesBefore = misses;
    const move = moveFor(pod);
    if (move) moves.push(move);
    // A failed placement would fail for equal pods of any workload, whereas `mayEvict` depends on the workload.
    else hopeless.add(misses > missesBefore ? kind : `${kind} ${pod.workload}`);
  }
  return moves;
}

/** Returns a function that proposes one move on each machine: the smallest first, and then those that need no wake. */
function createCandidateFinder({ around, isMovable, mayEvict, pods, sources }: MoveSearch) {
  const { coming, selects, serving, sleepers } = around;
  const asleep = sleepers.map(({ machine, template }) => ({ machine, template, free: template.room }));
  // Two hosts are enough, because only one of them can be the pod's own Node.
  const findAwake = createHostFinder([...serving, ...coming], 2, selects, effortFor(serving.length));
  const findAsleep = createHostFinder(asleep, 1, selects, effortFor(asleep.length));
  const needsWake = ({ shape }: Pod, own: NodeLoad): boolean =>
    findAwake(shape).every(({ template }) => template.node === own.template.node);
  // Each source offers the most room that moves could make there, so a pod that no move helps is usually rejected at once.
  const emptied = sources.flatMap(({ name, node }) => {
    const loose = node?.pods.filter((pod) => isMovable(pod) && (findAsleep(pod.shape).length > 0 || !needsWake(pod, node))) ?? [];
    if (!node || loose.length === 0) return [];
    const cost = (pod: Pod): number => Number(needsWake(pod, node));
    loose.sort((a, b) => (a.priority ?? 0) - (b.priority ?? 0) || cost(a) - cost(b) || byText(a.name, b.name));
    return { machine: name, node, loose, template: node.template, free: roomWithout(node, loose, selects) };
  });
  const effort = effortFor(sources.length);
  const findSources = createHostFinder(emptied, emptied.length, selects, effort);
  const rivalsOf = createRivalFinder(pods, around.nodes ?? new Map());

  return (pod: PendingPod, earlier: readonly Move[], stuck: ReadonlySet<string>): Move[] => {
    const found: Move[] = [];
    for (const { loose, machine, node } of findSources(pod.shape)) {
      if (effort.left <= 0) break;
      effort.left -= 1 + loose.length;
      const candidates = loose.filter((other) => !stuck.has(other.workload) && mayEvict(other, pod, machine));
      const rivals = candidates.length > 0 ? rivalsOf(pod, node) : undefined;
      if (!rivals?.every((rival) => candidates.includes(rival))) continue;
      const here = earlier.filter((move) => move.node === node);
      const gone = here.flatMap(({ evicts }) => evicts);
      const shape = here.reduce((sum, move) => together(sum, move.pod.shape), pod.shape);
      const all = fewestInTheWay(shape, node, { candidates, rivals: [...new Set([...gone, ...rivals])] }, selects);
      if (all.length > 0) found.push({ pod, machine, node, evicts: all.slice(gone.length) });
      if (found.length >= maxCompared) break;
    }
    const wakes = ({ evicts, node }: Move): number => evicts.filter((other) => needsWake(other, node)).length;
    return found.sort((a, b) => a.evicts.length - b.evicts.length || wakes(a) - wakes(b) || byText(a.machine, b.machine));
  };
}

/** The resources and devices of two pods on one machine. */
function together(a: Pod["shape"], b: Pod["shape"]): Pod["shape"] {
  const requests = { ...a.requests };
  for (const [name, amount] of Object.entries(b.requests)) requests[name] = (requests[name] ?? 0) + amount;
  return { ...a, requests, devices: [...a.devices, ...b.devices] };
}
