// Decides whether a volume or a pod could move to another Node.
import { memoize } from "#events";
import type { Term } from "../../scheduling/port.ts";
import { field, strings, textAt } from "./json.ts";
import type { NodeAccess } from "./nodes.ts";
import { anywhere, hasLabels, hostname, termOf, termsOf } from "./scheduling/terms.ts";

const nodeName = "metadata.name";
/** One other Node is enough, and a zone may have thousands. */
const pageSize = 20;
/** The affinity of an old volume may have other values, for which the API would refuse a selector. */
const labelValue = /^[a-z0-9]([\w.-]{0,61}[a-z0-9])?$/i;

/** Whether the type of a PersistentVolume says that it is on the disk of one machine. */
export const isLocal = (volume: unknown): boolean =>
  field(volume, "spec", "local") !== undefined || field(volume, "spec", "hostPath") !== undefined;

/** The terms of which a Node must meet one to use the volume. `undefined` if every Node can use it. */
export const volumeTerms = (volume: unknown): readonly Term[] | undefined =>
  isLocal(volume) ? [] : termsOf(field(volume, "spec", "nodeAffinity", "required"))[0];

/** The terms of which a Node must meet one to run the pod's replacement. */
export function podTerms(pod: unknown): readonly Term[] {
  // On volume claims, Ceph's daemons name no Node. Rook spreads them, so no other Node usually takes them.
  if (["rook-ceph-osd", "rook-ceph-mon"].includes(textAt(pod, "metadata", "labels", "app"))) return [];
  const [affinity = [anywhere]] = termsOf(field(pod, "spec", "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution"));
  return affinity.map((term) => [...termOf(field(pod, "spec", "nodeSelector")), ...term]);
}

/** Whether another Node than a machine's own meets one of the terms. */
export type FitsElsewhere = (terms: readonly Term[]) => Promise<boolean>;

/** Asks the API once for each term, because the volumes of one driver, and most pods, have the same terms. */
export function createFitsElsewhere(access: NodeAccess, machine: string, signal?: AbortSignal): FitsElsewhere {
  const answers = new Map<string, boolean>();
  return async (terms) => {
    for (const term of terms) {
      const key = JSON.stringify(term);
      if (!answers.has(key)) answers.set(key, await fitsAnotherNode(access, machine, term, signal));
      if (answers.get(key)) return true;
    }
    return false;
  };
}

/** A Node's labels, with its name under the key by which terms match it. */
export const labelsAndName = (node: unknown): Record<string, string> => ({
  ...strings(field(node, "metadata", "labels")),
  [nodeName]: textAt(node, "metadata", "name"),
});

/** Like `createFitsElsewhere`, for every Node of a cluster and without requests. */
export function indexNodes(nodes: readonly Record<string, string>[]): (terms: readonly Term[], own: string) => boolean {
  const withKey = memoize((key: string) => Map.groupBy(nodes, (labels) => labels[key]));
  /** There may be a term for each Node, so only the Nodes with the term's rarest label are compared. */
  const candidatesOf = (term: Term) => {
    const lists = term.filter(({ operator }) => operator === "In");
    const groups = lists.map(({ key, values }) => values.map((value) => withKey(key).get(value) ?? []));
    const sizeOf = (group: readonly (readonly unknown[])[]): number => group.reduce((sum, { length }) => sum + length, 0);
    return groups.toSorted((a, b) => sizeOf(a) - sizeOf(b))[0]?.flat() ?? nodes;
  };
  const firstTwo = memoize((json: string) => {
    const term: Term = JSON.parse(json);
    const fitting = candidatesOf(term)
      .values()
      .filter((labels) => term.length > 0 && hasLabels(term, labels));
    return [...fitting.take(2)];
  });
  return (terms, own) => terms.some((term) => firstTwo(JSON.stringify(term)).some((labels) => labels[nodeName] !== own));
}

async function fitsAnotherNode({ client, nodeOf }: NodeAccess, machine: string, term: Term, signal?: AbortSignal): Promise<boolean> {
  const own = nodeOf(machine);
  const lists = term.filter(({ operator }) => operator === "In");
  const namesOwn = lists.some(({ key, values }) => [nodeName, hostname].includes(key) && values.every((value) => value === own));
  // In Kubernetes, an empty term matches no Node.
  if (term.length === 0 || namesOwn) return false;
  const fits = (node: unknown): boolean => textAt(node, "metadata", "name") !== own && hasLabels(term, labelsAndName(node));
  const labelSelector = lists
    .filter(({ key, values }) => key !== nodeName && values.every((value) => labelValue.test(value)))
    .map(({ key, values }) => `${key} in (${values.join(",")})`)
    .join(",");
  const path = `/api/v1/nodes?${new URLSearchParams({ labelSelector })}`;
  const about = { target: machine, operation: "list the Nodes that a volume fits" };
  const { items } = await client.list({ ...about, path, signal, pageSize, convert: fits, until: fits });
  return items.includes(true);
}
