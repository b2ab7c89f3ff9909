// Finds the pods that keep a pending pod off a machine. These checks are quick and optimistic: moves.ts confirms each result.
import type { Amounts, BoundPod, Load, NodeLoad, Pod, Room, Scheduling, Shape } from "#adapters/scheduling/port.ts";
import { allocate, allows, choicesOn, whole, whyNot } from "../rules/fit.ts";
import { createNeighbours, type Neighbours } from "../rules/neighbours.ts";
import type { Host } from "../rules/placement.ts";

type Selects = Scheduling["selects"];

/** The number of comparisons of a pod with a machine that a search may still make. */
export type Effort = { left: number };

/** A pending pod is not worth more evictions than this. */
const maxEvictions = 16;

export const isWithin = (requests: Amounts, amounts: Amounts): boolean =>
  Object.entries(requests).every(([name, needs]) => whole(name, needs) <= whole(name, amounts[name] ?? 0));

/** The largest amount of each resource that any of the hosts has free. */
function mostFree(hosts: readonly Host[]): Amounts {
  const most: Record<string, number> = {};
  for (const { free } of hosts) for (const name in free.amounts) most[name] = Math.max(most[name] ?? 0, free.amounts[name] ?? 0);
  return most;
}

/**
 * Returns a function that finds up to `limit` hosts with room for a shape. A shape that needs more than any of its hosts has free is
 * rejected without a scan, which keeps a full cluster cheap.
 */
export function createHostFinder<One extends Host>(hosts: readonly One[], limit: number, selects: Selects, effort: Effort) {
  const most = mostFree(hosts);
  const byRules = new Map<string, { readonly allowed: readonly One[]; readonly most: Amounts }>();
  const byShape = new Map<string, readonly One[]>();

  const allowedFor = (shape: Shape) => {
    const key = JSON.stringify([shape.selectors, shape.tolerations]);
    const known = byRules.get(key);
    if (known) return known;
    effort.left -= hosts.length;
    const allowed = hosts.filter(({ template }) => allows(shape, template));
    const found = { allowed, most: mostFree(allowed) };
    byRules.set(key, found);
    return found;
  };
  const scan = (shape: Shape): One[] => {
    if (effort.left <= 0 || !isWithin(shape.requests, most)) return [];
    const candidates = allowedFor(shape);
    if (!isWithin(shape.requests, candidates.most)) return [];
    const fits = ({ free, template }: Host): boolean => {
      effort.left -= 1;
      return isWithin(shape.requests, free.amounts) && (shape.devices.length === 0 || !whyNot(shape, template, free, selects));
    };
    return candidates.allowed.values().filter(fits).take(limit).toArray();
  };
  return (shape: Shape): readonly One[] => {
    if (!byShape.has(shape.id)) byShape.set(shape.id, scan(shape));
    return byShape.get(shape.id) ?? [];
  };
}

/** The free capacity of a Node after these pods have left. A pod's own DRA devices are unknown, so any that match its claims count. */
export function roomWithout({ free, template }: NodeLoad, pods: readonly Pod[], selects: Selects): Room {
  const amounts = { ...free.amounts };
  for (const { shape } of pods) for (const name in shape.requests) amounts[name] = (amounts[name] ?? 0) + (shape.requests[name] ?? 0);
  const claiming = pods.filter(({ shape }) => shape.devices.length > 0);
  if (claiming.length === 0) return { ...free, amounts };
  const used = template.room.devices.filter((one) => !free.devices.some(({ driver, name }) => driver === one.driver && name === one.name));
  const choicesOf = choicesOn(template, { amounts, devices: used }, selects);
  const freed: number[] = [];
  for (const { shape } of claiming) freed.push(...(allocate(choicesOf(shape), freed) ?? []));
  return { ...free, amounts, devices: [...free.devices, ...freed.flatMap((at) => used[at] ?? [])] };
}

/** How much of what the shape lacks in this room the other pod holds. Each resource counts up to 1. */
function relief(shape: Shape, room: Room, other: Shape): number {
  const devicesOf = ({ devices }: Shape): number => devices.reduce((sum, [first]) => sum + (Number(first?.count) || 1), 0);
  let sum = shape.devices.length > 0 ? Math.min(1, devicesOf(other) / devicesOf(shape)) : 0;
  for (const [name, needs] of Object.entries(shape.requests)) {
    const lacks = whole(name, needs) - whole(name, room.amounts[name] ?? 0);
    if (lacks > 0) sum += Math.min(1, whole(name, other.requests[name] ?? 0) / lacks);
  }
  return sum;
}

/**
 * Chooses few of the `candidates` whose departure lets the shape fit: the most helpful first, and then drops those that have become
 * unnecessary. Earlier candidates win ties. Returns nothing if the candidates do not suffice.
 *
 * @param rivals the pods that must leave in any case
 */
export function fewestInTheWay(
  shape: Shape,
  node: NodeLoad,
  { candidates, rivals }: Record<"candidates" | "rivals", readonly BoundPod[]>,
  selects: Selects,
): BoundPod[] {
  const fitsWithout = (pods: readonly Pod[]): boolean => !whyNot(shape, node.template, roomWithout(node, pods, selects), selects);
  let chosen = [...rivals];
  while (!fitsWithout(chosen)) {
    const room = roomWithout(node, chosen, selects);
    const helpful = candidates.filter((pod) => !chosen.includes(pod)).map((pod) => ({ pod, relief: relief(shape, room, pod.shape) }));
    const [best] = helpful.sort((a, b) => b.relief - a.relief);
    if (!best?.relief || chosen.length >= maxEvictions) return [];
    chosen.push(best.pod);
  }
  for (const pod of chosen.slice(rivals.length)) {
    const others = chosen.filter((other) => other !== pod);
    if (fitsWithout(others)) chosen = others;
  }
  return chosen.length > maxEvictions ? [] : chosen;
}

/**
 * Returns a function that finds the pods on a Node with which a pending pod cannot share it, because of an anti-affinity or a host port.
 * That function returns `undefined` if something else keeps the pod off the Node, such as its affinity or a pod on another Node.
 */
export function createRivalFinder(pending: readonly Pod[], nodes: Load["nodes"]) {
  const nowhere = { serving: [], coming: [], sleepers: [] };
  let all: Neighbours | undefined;
  return (pod: Pod, { pods, template }: NodeLoad): BoundPod[] | undefined => {
    all ??= createNeighbours({ ...nowhere, pods: pending, nodes });
    const ties = all.tiesOf(pod);
    if (!ties || all.whyNot(ties, template) === undefined) return [];
    const rivals = pods.filter((other) => {
      const pair = createNeighbours({ ...nowhere, pods: [pod], serving: [{ template, pods: [other] }] });
      const own = pair.tiesOf(pod);
      return own && pair.isBarred(own, template);
    });
    return rivals.length > 0 ? rivals : undefined;
  };
}
