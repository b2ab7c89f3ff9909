import type { Template } from "#adapters/scheduling/port.ts";
import { domainOf, type Neighbours } from "./neighbours.ts";
import { type Counts, type Group, howMany, type Kind, type Packed, pack, subtract } from "./packing.ts";
import type { Ties } from "./ties.ts";

/** A machine that could take pods. */
export type Candidate = { readonly machine: string; readonly template: Template; readonly kind: Kind };
/** A machine with the pods that it takes. */
export type Offer<One> = { readonly one: One; readonly packed: Packed };

/** The pods that have no machine yet, and the machines that are in use. `fill` only adds machines, and adds pods to machines. */
export interface Filled {
  readonly left: Readonly<Counts>;
  readonly open: readonly Offer<Candidate>[];
}

interface Filling<One> {
  readonly order: readonly Group[];
  readonly neighbours: Neighbours;
  /** The machines that are not in use. */
  readonly machines: readonly One[];
  readonly best: (offers: readonly Offer<One>[]) => Offer<One>;
  readonly accepts?: ((one: One) => boolean) | undefined;
}

/** The unused machines of one kind, with the next machine at the end, and the pods that this machine would take. */
type Queue<One> = { readonly same: One[]; offer?: Offer<One> | undefined };

/**
 * Repeatedly fills the best machine for the first pod that is left. Machines of one kind are used in their given order. A pod with ties may
 * become placeable once other pods are placed, so the machines in use are tried for it before another machine is added. `chosen` has the
 * added machines.
 */
export function fill<One extends Candidate>(filling: Filling<One>, before: Filled): Filled & { chosen: Offer<One>[] } {
  const { accepts = () => true, best, machines, neighbours, order } = filling;
  const left = [...before.left];
  const open = [...before.open];
  const used = new Set<Candidate>();
  const queues = left.map((): Queue<One>[] => []);
  for (const [{ fits }, same] of Map.groupBy(machines.toReversed(), ({ kind }) => kind)) {
    const queue = { same };
    for (const { group } of fits) queues[group.at]?.push(queue);
  }
  const stillLeft = ({ group, count }: Packed["takes"][number]) => count <= (left[group.at] ?? 0);

  const offerOf = (queue: Queue<One>, one: One, { ties }: Group): Offer<One> => {
    // For pods with ties, an earlier offer is only an estimate, but it is good enough for choosing a machine.
    const { offer } = queue;
    const serves = !ties || offer?.packed.takes.some(({ group }) => group.ties === ties);
    if (offer && serves && offer.packed.takes.every(stillLeft)) return offer.one === one ? offer : { one, packed: offer.packed };
    const mark = neighbours.mark();
    queue.offer = { one, packed: pack(one.kind, left, undefined, neighbours.seatOn(one.template)) };
    neighbours.undo(mark);
    return queue.offer;
  };
  const take = (one: One) => {
    const mark = neighbours.mark();
    neighbours.join(one.template);
    const packed = pack(one.kind, left, undefined, neighbours.seatOn(one.template));
    if (packed.pods === 0) return neighbours.undo(mark);
    subtract(left, packed);
    open.push({ one, packed });
  };

  const placeGroup = (group: Group) => {
    const { at, ties } = group;
    const topUp = ties && createTopUp(group, ties, open, left, neighbours);
    const nextOf = createFinder<One>(ties, used, neighbours);
    for (topUp?.(); left[at]; topUp?.()) {
      const offers: Offer<One>[] = [];
      for (const queue of queues[at] ?? []) {
        const one = nextOf(queue);
        if (one) offers.push(offerOf(queue, one, group));
      }
      if (offers.length === 0) return;
      const { one } = best(offers);
      used.add(one);
      if (accepts(one)) take(one);
    }
  };
  const waiting = () => left.reduce((sum, count) => sum + count, 0);
  for (let groups = order, earlier = -1; groups.length > 0 && waiting() !== earlier; ) {
    earlier = waiting();
    for (const group of groups) if (left[group.at]) placeGroup(group);
    groups = groups.filter(({ at, ties }) => left[at] && ties && ties.joins.length + ties.spreads.length > 0);
  }
  return { left, open, chosen: open.slice(before.open.length) as Offer<One>[] };
}

/**
 * Returns a function that finds the next unused machine of a queue that the ties allow. A rejected machine is checked again only after
 * `openings` has changed.
 */
function createFinder<One extends Candidate>(ties: Ties | undefined, used: ReadonlySet<Candidate>, neighbours: Neighbours) {
  const positions = new Map<Queue<One>, number>();
  let openings: number | undefined;
  return (queue: Queue<One>): One | undefined => {
    const { same } = queue;
    while (used.has(same.at(-1) as One)) same.pop();
    if (!ties) return same.at(-1);
    if (openings !== neighbours.openings(ties)) positions.clear();
    openings = neighbours.openings(ties);
    const passes = (one: One | undefined) => !one || used.has(one) || neighbours.whyNot(ties, one.template) !== undefined;
    let at = positions.get(queue) ?? same.length - 1;
    while (at >= 0 && passes(same[at])) at -= 1;
    positions.set(queue, at);
    return same[at];
  };
}

/** Returns a function that puts as many pods of a group as it can on the machines in use. It skips machines that can take no more. */
function createTopUp(group: Group, ties: Ties, open: Offer<Candidate>[], left: Counts, neighbours: Neighbours): () => void {
  const narrowed = new Map<Kind, Kind>();
  const hopeful = new Set<number>();
  let known = 0;
  let openings: number | undefined;
  const hasRoom = (at: number) => howMany(group.needs, open[at]?.packed.free ?? [], 1) > 0;
  const tryOn = (at: number) => {
    const { one, packed } = open[at] as Offer<Candidate>;
    const { kind, template } = one;
    if (!hasRoom(at) || neighbours.isBarred(ties, template)) return void hopeful.delete(at);
    if (neighbours.whyNot(ties, template) !== undefined) return;
    if (!narrowed.has(kind)) narrowed.set(kind, { ...kind, fits: kind.fits.filter((fit) => fit.group === group) });
    const more = pack(narrowed.get(kind) ?? kind, left, packed, neighbours.seatOn(template));
    if (more.pods === 0) return void hopeful.delete(at);
    subtract(left, more);
    open[at] = { one, packed: { ...more, takes: [...packed.takes, ...more.takes], pods: packed.pods + more.pods } };
  };
  return () => {
    for (; known < open.length; known += 1) if (hasRoom(known)) hopeful.add(known);
    while (left[group.at] && openings !== neighbours.openings(ties)) {
      openings = neighbours.openings(ties);
      for (const at of hopeful) if (left[group.at]) tryOn(at);
    }
  };
}

/**
 * Pods that must run together follow the first of them that is placed. So steer that pod to a domain with room for all of them, or else to
 * the domain with room for the most.
 */
export function steerFounders(groups: readonly Group[], machines: readonly Candidate[], neighbours: Neighbours): void {
  const founding = groups.flatMap((group) => {
    const { ties } = group;
    return ties?.joins.flatMap(({ tally }) => (tally.counts.size === 0 && ties.feeds.includes(tally) ? { group, tally, ties } : [])) ?? [];
  });
  for (const [tally, members] of Map.groupBy(founding, (one) => one.tally)) {
    const wanted = members.reduce((sum, { group }) => sum + group.pods.length, 0);
    if (wanted < 2) continue;
    const counts = groups.map(() => 0);
    for (const { group } of members) counts[group.at] = group.pods.length;
    const ofKind = new Map<Kind, number>();
    const room = new Map<string, number>();
    for (const { kind, template } of machines) {
      const domain = domainOf(tally, template);
      if (domain === undefined || room.get(domain) === wanted) continue;
      if (members.every(({ ties }) => neighbours.whyNot(ties, template) !== undefined)) continue;
      if (!ofKind.has(kind)) ofKind.set(kind, pack(kind, counts).pods);
      room.set(domain, Math.min(wanted, (room.get(domain) ?? 0) + (ofKind.get(kind) ?? 0)));
    }
    const most = room.values().reduce((a, b) => Math.max(a, b), 0);
    neighbours.steer(tally, new Set(room.keys().filter((domain) => room.get(domain) === most)));
  }
}
