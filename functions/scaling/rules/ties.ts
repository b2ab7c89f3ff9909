import type { HostPort, Neighbour, Pod, PodTerm, Shape, Spread, Stock, Template } from "#adapters/scheduling/port.ts";
import { allows, labelOf, meets, nodeName } from "./fit.ts";

/** Counts some pods in each domain of a topology: on each Node, in each zone, or with an empty key in the whole cluster. */
export interface Tally {
  readonly id: number;
  readonly topologyKey: string;
  readonly counts: Map<string, number>;
  /** For topology spread: which Nodes count, and how many domains have each count. */
  readonly spread?: { readonly includes: (node: Template, isUp: boolean) => boolean; readonly levels: Map<number, number> };
}

/** How a pod's placement depends on other pods, as in the scheduler's filters NodePorts, InterPodAffinity and PodTopologySpread. */
export interface Ties {
  /** Equal for pods that have the same shape and the same ties. */
  readonly key: string;
  /** The tallies that count this pod. A tally is listed once for each time that it counts the pod. */
  readonly feeds: readonly Tally[];
  /** The pod's domain must have none of these pods. */
  readonly shuns: readonly { readonly tally: Tally; readonly why: string }[];
  /** The pod's domain must have one of these pods. If there is none anywhere, a pod that matches its own term may go first. */
  readonly joins: readonly { readonly tally: Tally; readonly why: string }[];
  readonly spreads: readonly { readonly tally: Tally; readonly spread: Spread }[];
  readonly stocks: readonly { readonly tally: Tally; readonly stock: Stock }[];
  /** The pod has affinity to pods that are unlike itself, so they must be placed first. */
  readonly follows: boolean;
}

const noLabels = {};
const namespaceOf = ({ name }: Pod): string => name.slice(0, Math.max(0, name.indexOf("/")));
const keys = new WeakMap<PodTerm, string>();

function keyOf(term: PodTerm): string {
  if (!keys.has(term)) keys.set(term, JSON.stringify([term.labels, term.namespaces, term.topologyKey]));
  return keys.get(term) ?? "";
}

const matches = ({ labels, namespaces }: PodTerm, pod: Neighbour): boolean =>
  (namespaces?.includes(pod.namespace) ?? true) &&
  labels.every((one) => meets(Object.hasOwn(pod.labels, one.key) ? pod.labels[one.key] : undefined, one));

/** Finds the terms that a pod matches by its labels, without trying each. */
function createTermIndex<Value>() {
  type TermEntry = { readonly terms: readonly PodTerm[]; readonly value: Value };
  /** The entries by label key and value. Terms that accept any value are under `undefined`. */
  const byLabel = new Map<string, Map<string | undefined, TermEntry[]>>();
  const others: TermEntry[] = [];
  return {
    add(terms: readonly PodTerm[], value: Value): void {
      // Index the terms by the label with the fewest entries so far, because that label is the most selective.
      const load = ({ key, values }: PodTerm["labels"][number]) => byLabel.get(key)?.get(values[0] ?? "")?.length ?? 0;
      const all = terms.flatMap(({ labels }) => labels);
      const [listing] = all.filter(({ operator }) => operator === "In").sort((a, b) => load(a) - load(b));
      const first = listing ?? all.find(({ operator }) => operator === "Exists");
      if (!first) return void others.push({ terms, value });
      const byValue = byLabel.get(first.key) ?? new Map<string | undefined, TermEntry[]>();
      byLabel.set(first.key, byValue);
      for (const one of new Set(listing?.values ?? [undefined])) {
        if (!byValue.has(one)) byValue.set(one, []);
        byValue.get(one)?.push({ terms, value });
      }
    },
    find(pod: Neighbour): Value[] {
      const found: Value[] = [];
      const test = (entries: readonly TermEntry[] = []) => {
        for (const { terms, value } of entries) if (terms.every((term) => matches(term, pod))) found.push(value);
      };
      test(others);
      for (const key in pod.labels) {
        const byValue = byLabel.get(key);
        if (byValue) for (const value of [pod.labels[key] ?? "", undefined]) test(byValue.get(value));
      }
      return found;
    },
  };
}

/** The properties of a pod that affect where other pods can go. */
export const neighbourOf = (pod: Pod): Neighbour => ({
  namespace: namespaceOf(pod),
  labels: pod.labels ?? noLabels,
  ...(pod.shape.ports && { ports: pod.shape.ports }),
  ...(pod.shape.apart && { apart: pod.shape.apart }),
});

/** Such as `app=db`. */
const described = ({ labels }: PodTerm): string =>
  labels
    .map(({ key, operator, values }) =>
      operator === "In" ? `${key}=${values.join("|")}` : `${key} ${operator} ${values.join("|")}`.trim(),
    )
    .join(", ") || "any labels";

const portMarks = ({ ip, port }: HostPort): string[] => [`port ${port}`, `port ${port} ${ip}`];

/**
 * Finds out which pods must be counted to place the pending pods.
 *
 * @param avoided the anti-affinities of the running pods, which also keep pending pods away
 */
export function tie(pods: readonly Pod[], avoided: Iterable<PodTerm>) {
  const tallies = new Map<string, Tally>();
  const selected = createTermIndex<Tally>();
  const avoiding = createTermIndex<PodTerm>();
  /** Finds or creates the tally with the key `mark`. It counts the pods that match `terms`, or without `terms` those that have the mark. */
  const tallyOf = (mark: string, topologyKey: string, terms?: readonly PodTerm[], spread?: Tally["spread"]): Tally => {
    const known = tallies.get(mark);
    if (known) return known;
    const tally = { id: tallies.size, topologyKey, counts: new Map<string, number>(), ...(spread && { spread }) };
    tallies.set(mark, tally);
    if (terms) selected.add(terms, tally);
    return tally;
  };
  const spreadOf = ({ spread: all = [], tolerations }: Shape, spread: Spread): Tally => {
    const needs = { selectors: spread.selectors, tolerations: spread.honorsTaints ? tolerations : [{ key: "", effect: "" }] };
    const topologies = all.map(({ topologyKey }) => topologyKey);
    const includes = (node: Template, isUp: boolean) =>
      (isUp || !spread.honorsTaints) && topologies.every((key) => labelOf(node, key) !== undefined) && allows(needs, node);
    const mark = `spread ${keyOf(spread)} ${JSON.stringify([needs, topologies])}`;
    // The scheduler counts no pod for an empty selector.
    return tallyOf(mark, spread.topologyKey, spread.labels.length > 0 ? [spread] : undefined, { includes, levels: new Map() });
  };
  const ownTies = (shape: Shape): Pick<Ties, "joins" | "shuns" | "spreads" | "stocks"> => {
    const { apart = [], near = [], ports = [], spread = [], stocks = [], together = [] } = shape;
    const taken = ({ ip, port }: HostPort) => (ip === "" ? [`port ${port}`] : [`port ${port} ${ip}`, `port ${port} `]);
    return {
      shuns: [
        ...ports.flatMap((one) =>
          taken(one).map((mark) => ({ tally: tallyOf(mark, nodeName), why: `its host port ${one.port} is taken` })),
        ),
        ...apart.map((term) => ({
          tally: tallyOf(`matches ${keyOf(term)}`, term.topologyKey, [term]),
          why: `the pod has anti-affinity to pods with ${described(term)}, and one runs in the same ${term.topologyKey}`,
        })),
      ],
      joins: [
        ...near.map((term) => ({
          tally: tallyOf(`near ${term.topologyKey} ${near.map(keyOf)}`, term.topologyKey, near),
          why: `the pod has affinity to pods with ${described(term)}, and none runs in the same ${term.topologyKey}`,
        })),
        ...together.map((claim) => ({
          tally: tallyOf(`claim ${claim}`, nodeName),
          why: `the pods that share ${claim} are placed on another Node`,
        })),
      ],
      spreads: spread.map((one) => ({ tally: spreadOf(shape, one), spread: one })),
      stocks: stocks.map((stock) => ({ tally: tallyOf(`stock ${stock.name} ${stock.topologyKey}`, stock.topologyKey), stock })),
    };
  };

  const shapes = new Map(pods.map(({ shape }) => [shape.id, shape]));
  const own = new Map(shapes.values().map((shape) => [shape.id, ownTies(shape)]));
  const terms = new Map([...avoided, ...shapes.values().flatMap(({ apart = [] }) => apart)].map((term) => [keyOf(term), term]));
  for (const term of terms.values()) avoiding.add([term], term);
  const avoidedBy = (term: PodTerm) => ({
    tally: tallyOf(`avoids ${keyOf(term)}`, term.topologyKey),
    why: `a pod in the same ${term.topologyKey} has anti-affinity to pods with ${described(term)}`,
  });
  const shunned = new Map(terms.size === 0 ? [] : pods.map((pod) => [pod, avoiding.find(neighbourOf(pod)).map(avoidedBy)]));

  /** The tallies that count a pod. */
  const fedBy = (pod: Neighbour): Tally[] => {
    const found = selected.find(pod);
    if (!pod.ports && !pod.apart) return found;
    const marks = [...(pod.ports ?? []).flatMap(portMarks), ...(pod.apart ?? []).map((term) => `avoids ${keyOf(term)}`)];
    return [...found, ...marks.flatMap((mark) => tallies.get(mark) ?? [])];
  };
  const known = new Map<string, Ties>();
  const tiesOf = (pod: Pod): Ties | undefined => {
    const ofShape = own.get(pod.shape.id);
    if (tallies.size === 0 || !ofShape) return undefined;
    const fed = fedBy(neighbourOf(pod));
    const byOthers = shunned.get(pod) ?? [];
    if (fed.length + byOthers.length + ofShape.shuns.length + ofShape.joins.length + ofShape.spreads.length + ofShape.stocks.length === 0)
      return undefined;
    const key = `${pod.shape.id} ${fed.map(({ id }) => id)} ${byOthers.map(({ tally }) => tally.id)}`;
    if (!known.has(key)) {
      const feeds = [
        ...fed,
        ...(pod.shape.together ?? []).map((claim) => tallyOf(`claim ${claim}`, nodeName)),
        ...ofShape.stocks.flatMap(({ stock, tally }) => Array.from({ length: stock.needs }, () => tally)),
      ];
      const follows = ofShape.joins.some(({ tally }) => !feeds.includes(tally));
      known.set(key, { ...ofShape, key, feeds, shuns: [...ofShape.shuns, ...byOthers], follows });
    }
    return known.get(key);
  };
  return { tallies: [...tallies.values()], fedBy, tiesOf };
}
