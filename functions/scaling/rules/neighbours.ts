import type { Load, Pod, PodTerm, Template } from "#adapters/scheduling/port.ts";
import { labelOf } from "./fit.ts";
import type { Seat } from "./packing.ts";
import { neighbourOf, type Tally, type Ties, tie } from "./ties.ts";

type Machine = { readonly template: Template; readonly pods?: readonly Pod[] };

/** The pods that wait, and the cluster around them. */
export interface Surroundings {
  readonly pods: readonly Pod[];
  readonly serving: readonly Machine[];
  readonly coming: readonly Machine[];
  readonly sleepers: readonly Machine[];
  readonly nodes?: Load["nodes"] | undefined;
}

/** Where pods run, and where a plan has put them so far. */
export interface Neighbours {
  tiesOf(pod: Pod): Ties | undefined;
  /** Why the pods on or near a Node keep a pod with these ties off that Node. */
  whyNot(ties: Ties, node: Template): string | undefined;
  /** Whether the pod is kept off the Node for a reason that placing more pods elsewhere cannot remove. */
  isBarred(ties: Ties, node: Template): boolean;
  seatOn(node: Template): Seat;
  /** Takes a pod off the Node on which it was seated. */
  leave(ties: Ties, node: Template): void;
  /** Counts a machine that is not in service yet as a Node, with the pods of its DaemonSets. */
  join(node: Template): void;
  /** Lets the first of the pods that must run together go only to these domains. */
  steer(tally: Tally, domains: ReadonlySet<string>): void;
  /** A number that changes whenever a Node may have become available to a pod with these ties. */
  openings(ties: Ties): number;
  /** Returns a mark for `undo`, which removes all pods and machines that were added after the mark. */
  mark(): number;
  undo(mark: number): void;
}

/** The domain that a Node is in; `undefined` if it lacks the label. */
export const domainOf = ({ topologyKey }: Tally, node: Template): string | undefined =>
  topologyKey === "" ? "" : labelOf(node, topologyKey);

/** Changes a count. `undefined` removes the domain. */
function set({ counts, spread }: Tally, domain: string, count: number | undefined): void {
  const before = counts.get(domain);
  if (count === undefined) counts.delete(domain);
  else counts.set(domain, count);
  if (!spread) return;
  const { levels } = spread;
  if (count !== undefined) levels.set(count, (levels.get(count) ?? 0) + 1);
  if (before === undefined) return;
  if (levels.get(before) === 1) levels.delete(before);
  else levels.set(before, (levels.get(before) ?? 0) - 1);
}

function fewest({ spread }: Tally): number {
  let least = Number.POSITIVE_INFINITY;
  for (const count of spread?.levels.keys() ?? []) least = Math.min(least, count);
  return least;
}

/** Counts the running pods once, and only those that affect where the pending pods can go. */
export function createNeighbours({ coming, nodes, pods, serving, sleepers }: Surroundings): Neighbours {
  const present: readonly (Machine & { ready?: boolean; cordoned?: boolean })[] = nodes ? [...nodes.values()] : [...serving, ...coming];
  const avoided = new Set<PodTerm>();
  for (const { pods: there = [], template } of [...present, ...coming, ...sleepers]) {
    for (const { shape } of there) for (const term of shape.apart ?? []) avoided.add(term);
    for (const { apart = [] } of template.daemons ?? []) for (const term of apart) avoided.add(term);
  }
  const { fedBy, tallies, tiesOf } = tie(pods, avoided);
  const spreads = tallies.filter(({ spread }) => spread);
  const log: (() => void)[] = [];
  const joined = new Set<string>();
  const steered = new Map<Tally, ReadonlySet<string>>();

  const count = (tally: Tally, node: Template, more: number, isUp = true) => {
    const domain = domainOf(tally, node);
    if (domain === undefined || (more === 0 && tally.counts.has(domain)) || tally.spread?.includes(node, isUp) === false) return;
    const before = tally.counts.get(domain);
    const after = (before ?? 0) + more;
    // Only a topology spread counts the domains that have no pods.
    set(tally, domain, after === 0 && !tally.spread ? undefined : after);
    log.push(() => set(tally, domain, before));
  };
  const ofDaemons = new Map<Template, readonly Tally[]>();
  const daemonsOn = (node: Template): readonly Tally[] => {
    if (!ofDaemons.has(node)) ofDaemons.set(node, node.daemons?.flatMap(fedBy) ?? []);
    return ofDaemons.get(node) ?? [];
  };
  const join = (node: Template, isUp = true) => {
    if (tallies.length === 0 || joined.has(node.node)) return;
    joined.add(node.node);
    log.push(() => joined.delete(node.node));
    for (const tally of spreads) count(tally, node, 0, isUp);
    for (const tally of daemonsOn(node)) count(tally, node, 1, isUp);
  };

  if (tallies.length > 0) {
    const moving = new Set(pods.map(({ name }) => name));
    const later = new Set([...coming, ...sleepers].map(({ template }) => template.node));
    for (const { cordoned = false, pods: there = [], ready = true, template } of present) {
      const isUp = ready && !cordoned;
      // The Node of a sleeping machine already counts as a domain, but only the machine's saved template lists its DaemonSets.
      if (later.has(template.node)) for (const tally of spreads) count(tally, template, 0, isUp);
      else join(template, isUp);
      for (const pod of there) if (!moving.has(pod.name)) for (const tally of fedBy(neighbourOf(pod))) count(tally, template, 1, isUp);
    }
    log.length = 0;
  }
  /** A Node whose DaemonSets are unknown is assumed to run any DaemonSet that other Nodes run. */
  const ofAnyDaemon = new Set([...ofDaemons.values()].flat());

  /** How many of the tally's pods the Node's domain has, including the DaemonSet pods that start when the Node joins. */
  const around = (tally: Tally, node: Template): number => {
    const domain = domainOf(tally, node);
    if (domain === undefined) return 0;
    const brought = !node.daemons?.length || joined.has(node.node) ? 0 : daemonsOn(node).filter((one) => one === tally).length;
    return (tally.counts.get(domain) ?? 0) + brought;
  };
  const whyBarred = ({ shuns, stocks }: Ties, node: Template): string | undefined => {
    for (const { tally, why } of shuns) if (around(tally, node) > 0) return why;
    for (const { stock, tally } of stocks) {
      const domain = domainOf(tally, node) ?? "";
      const free = Object.hasOwn(stock.free, domain) ? (stock.free[domain] ?? 0) : 0;
      if (around(tally, node) + stock.needs > free) return `too few ${stock.name} are left for it`;
    }
    return undefined;
  };
  const whyNot = (ties: Ties, node: Template): string | undefined => {
    const barred = whyBarred(ties, node);
    if (barred !== undefined) return barred;
    for (const { tally, why } of ties.joins) {
      const domain = domainOf(tally, node);
      if (domain === undefined) return `it has no label ${tally.topologyKey}, which the pod's affinity needs`;
      const isFirst = tally.counts.size === 0 && ties.feeds.includes(tally) && steered.get(tally)?.has(domain) !== false;
      if (!isFirst && around(tally, node) === 0 && (node.daemons || !ofAnyDaemon.has(tally))) return why;
    }
    for (const { spread, tally } of ties.spreads) {
      const domain = domainOf(tally, node);
      if (domain === undefined) return `it has no label ${tally.topologyKey}, which the pod's topology spread needs`;
      const here = around(tally, node);
      const domains = tally.counts.size + Number(!tally.counts.has(domain));
      const least = domains < spread.minDomains ? 0 : Math.min(here, fewest(tally));
      if (here + Number(ties.feeds.includes(tally)) - least > spread.maxSkew) return "the pod's topology spread allows no more pods there";
    }
    return undefined;
  };

  return {
    tiesOf,
    whyNot,
    isBarred: (ties, node) => whyBarred(ties, node) !== undefined,
    seatOn: (node) => ({
      allows: (ties) => whyNot(ties, node) === undefined,
      add(ties) {
        for (const tally of ties.feeds) count(tally, node, 1);
      },
    }),
    leave(ties, node) {
      for (const tally of ties.feeds) count(tally, node, -1);
    },
    join: (node) => join(node),
    steer: (tally, domains) => void steered.set(tally, domains),
    openings: ({ joins, spreads: ownSpreads }) =>
      joins.reduce((sum, { tally }) => sum + tally.counts.size, 0) +
      ownSpreads.reduce((sum, { spread, tally }) => sum + (tally.counts.size < spread.minDomains ? 0 : fewest(tally)), 0),
    mark: () => log.length,
    undo(mark) {
      while (log.length > mark) log.pop()?.();
    },
  };
}

/** Returns a function that says why the running pods keep one of these pending pods off a Node. */
export function whyNotBeside(pods: readonly Pod[], { nodes }: Load): (pod: Pod, node: Template) => string | undefined {
  const { tiesOf, whyNot } = createNeighbours({ pods, nodes, serving: [], coming: [], sleepers: [] });
  return (pod, node) => {
    const ties = tiesOf(pod);
    return ties && whyNot(ties, node);
  };
}
