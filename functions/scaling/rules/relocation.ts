import type { Load, NodeLoad, Pod, Scheduling, Shape } from "#adapters/scheduling/port.ts";
import { allocate, allows, choicesOn, whole } from "./fit.ts";
import { createNeighbours } from "./neighbours.ts";
import { howMany } from "./packing.ts";

/** A plan that empties Nodes one after another. Unlike `place`, it keeps its state, so each Node costs only the search for its own pods. */
export interface Relocation {
  /**
   * Plans the Node's pods, and those that were planned on it, onto Nodes that `accepts` allows. If one pod finds no room, the plan stays
   * unchanged and the result is false.
   */
  vacate(node: NodeLoad, accepts?: (target: NodeLoad) => boolean): boolean;
  /** Whether the pods fit on this Node together. False if they depend on where other pods run. */
  hasRoom(node: NodeLoad, pods: readonly Pod[]): boolean;
}

interface Relocating {
  /** The Nodes whose pods the plan may be asked about. */
  readonly sources: readonly NodeLoad[];
  /** The Nodes that may take pods, in the order in which they are filled. */
  readonly targets: readonly NodeLoad[];
  readonly nodes: Load["nodes"];
  readonly selects: Scheduling["selects"];
}

/** The state of a Node in the plan. `taken` has the positions of the devices that planned pods use. */
type Usage = { readonly free: readonly number[]; readonly taken: readonly number[]; readonly pods: readonly Pod[] };
type Target = { readonly node: NodeLoad; readonly choicesOf: ReturnType<typeof choicesOn>; usage: Usage; isVacated?: true };

/** The search for one shape. Targets only fill up, so of those before `next`, only the ones in `open` can still have room. */
type Search = { readonly shape: Shape; readonly needs: readonly number[]; readonly open: Set<Target>; next: number };

/** A pod stays where it is after this many Nodes with room have rejected it. Without a limit, the search could take quadratic time. */
const maxRejections = 500;

const deviceCount = ({ devices, requests }: Shape): number =>
  Object.entries(requests).reduce((sum, [name, count]) => (name.includes("/") ? sum + count : sum), devices.length);

/** Sorts the pods that are hardest to place first, and those that follow other pods last. */
const hardestFirst = ({ shape: a }: Pod, { shape: b }: Pod): number =>
  (a.near?.length ?? 0) - (b.near?.length ?? 0) ||
  deviceCount(b) - deviceCount(a) ||
  b.selectors.length - a.selectors.length ||
  (b.requests.cpu ?? 0) - (a.requests.cpu ?? 0);

/** Returns the devices that a pod would take on the target, or `undefined` if the pod does not fit there. */
function devicesFor({ needs, shape }: Search, { choicesOf, node }: Target, usage: Usage): number[] | undefined {
  if (howMany(needs, usage.free, 1) === 0 || !allows(shape, node.template)) return undefined;
  if (shape.onePerNode && usage.pods.some((pod) => pod.shape.id === shape.id)) return undefined;
  return shape.devices.length === 0 ? [] : allocate(choicesOf(shape), usage.taken);
}

const withPod = ({ free, pods, taken }: Usage, pod: Pod, { needs }: Search, devices: readonly number[]): Usage => ({
  free: free.map((amount, at) => amount - (needs[at] ?? 0)),
  taken: [...taken, ...devices],
  pods: [...pods, pod],
});

/** Adds the next target that has room to the search's open targets, and returns it. */
function openNext(search: Search, targets: readonly Target[]): Target | undefined {
  for (let target = targets[search.next]; target; target = targets[search.next]) {
    search.next += 1;
    if (target.isVacated || !devicesFor(search, target, target.usage)) continue;
    search.open.add(target);
    return target;
  }
  return undefined;
}

/** Yields the targets that have room for the shape, and forgets those that have filled up. */
function* withRoom(search: Search, targets: readonly Target[]): Generator<Target> {
  for (const target of search.open) {
    if (!target.isVacated && devicesFor(search, target, target.usage)) yield target;
    else search.open.delete(target);
  }
  for (let target = openNext(search, targets); target; target = openNext(search, targets)) yield target;
}

export function createRelocation({ nodes, selects, sources, targets: given }: Relocating): Relocation {
  const all = sources.flatMap(({ pods }) => pods);
  const shapes = [...new Map(all.map(({ shape }) => [shape.id, shape])).values()];
  const resources = [...new Set(shapes.flatMap(({ requests }) => Object.keys(requests)))];
  const asList = (amounts: Shape["requests"]): number[] => resources.map((name) => whole(name, amounts[name] ?? 0));
  const searches = new Map<string, Search>();
  for (const shape of shapes) searches.set(shape.id, { shape, needs: asList(shape.requests), open: new Set(), next: 0 });
  const targets = given.map(
    (node): Target => ({
      node,
      choicesOf: choicesOn(node.template, node.free, selects),
      usage: { free: asList(node.free.amounts), taken: [], pods: node.pods },
    }),
  );
  const targetOf = new Map(targets.map((target) => [target.node, target]));

  const neighbours = createNeighbours({ pods: all, nodes, serving: [], coming: [], sleepers: [] });
  const tiesOf = new Map(all.map((pod: Pod) => [pod, neighbours.tiesOf(pod)]));
  const tiesAmong = (pods: readonly Pod[]) => pods.flatMap((pod) => tiesOf.get(pod) ?? []);
  // `createNeighbours` takes the pods for pending, but they count on their Nodes until those are vacated.
  for (const { pods, template } of sources) for (const ties of tiesAmong(pods)) neighbours.seatOn(template).add(ties);

  /** Finds a target for the pod, and records the target's new usage in `draft`. */
  const seat = (pod: Pod, draft: Map<Target, Usage>, accepts: (target: NodeLoad) => boolean): boolean => {
    const search = searches.get(pod.shape.id);
    if (!search) return false;
    const ties = tiesOf.get(pod);
    for (const target of withRoom(search, targets).take(maxRejections)) {
      const { template } = target.node;
      const usage = draft.get(target) ?? target.usage;
      const devices = devicesFor(search, target, usage);
      if (!devices || (ties && neighbours.whyNot(ties, template) !== undefined) || !accepts(target.node)) continue;
      draft.set(target, withPod(usage, pod, search, devices));
      if (ties) neighbours.seatOn(template).add(ties);
      return true;
    }
    return false;
  };

  return {
    vacate(node, accepts = () => true) {
      const own = targetOf.get(node);
      const pods = own?.usage.pods ?? node.pods;
      const mark = neighbours.mark();
      for (const ties of tiesAmong(pods)) neighbours.leave(ties, node.template);
      const draft = new Map<Target, Usage>();
      if (!pods.toSorted(hardestFirst).every((pod) => seat(pod, draft, (other) => other !== node && accepts(other)))) {
        neighbours.undo(mark);
        return false;
      }
      for (const [target, usage] of draft) target.usage = usage;
      if (own) own.isVacated = true;
      return true;
    },
    hasRoom(node, pods) {
      const target = targetOf.get(node);
      if (!target) return false;
      let { usage } = target;
      for (const pod of pods) {
        const search = searches.get(pod.shape.id);
        const devices = search && !tiesOf.get(pod) && devicesFor(search, target, usage);
        if (!devices) return false;
        usage = withPod(usage, pod, search, devices);
      }
      return true;
    },
  };
}
