import type { Term } from "../../scheduling/port.ts";
import { field, strings, textAt } from "./json.ts";
import type { NodeAccess } from "./nodes.ts";
import { hasLabels, hostname, termsOf } from "./scheduling/terms.ts";

const nodeName = "metadata.name";
/** One other Node is enough, and a zone may have thousands. */
const pageSize = 20;
/** The affinity of an old volume may have other values, for which the API would refuse a selector. */
const labelValue = /^[a-z0-9]([\w.-]{0,61}[a-z0-9])?$/i;

/** Whether the type of a PersistentVolume says that it is on the disk of one machine. */
export const isLocal = (volume: unknown): boolean =>
  field(volume, "spec", "local") !== undefined || field(volume, "spec", "hostPath") !== undefined;

/** Of the PersistentVolumes that a machine uses, those that no other Node can use: by their type, or by their node affinity. */
export async function findLocalVolumes(
  access: NodeAccess,
  machine: string,
  volumes: readonly unknown[],
  signal?: AbortSignal,
): Promise<unknown[]> {
  // The volumes of one driver have the same terms.
  const answers = new Map<string, boolean>();
  const canMove = async (terms: readonly Term[]): Promise<boolean> => {
    for (const term of terms) {
      const key = JSON.stringify(term);
      if (!answers.has(key)) answers.set(key, await fitsAnotherNode(access, machine, term, signal));
      if (answers.get(key)) return true;
    }
    return false;
  };
  const local: unknown[] = [];
  for (const volume of volumes) {
    const [terms] = termsOf(field(volume, "spec", "nodeAffinity", "required"));
    if (isLocal(volume) || (terms && !(await canMove(terms)))) local.push(volume);
  }
  return local;
}

async function fitsAnotherNode({ client, nodeOf }: NodeAccess, machine: string, term: Term, signal?: AbortSignal): Promise<boolean> {
  const own = nodeOf(machine);
  const lists = term.filter(({ operator }) => operator === "In");
  const namesOwn = lists.some(({ key, values }) => [nodeName, hostname].includes(key) && values.every((value) => value === own));
  // In Kubernetes, an empty term matches no Node.
  if (term.length === 0 || namesOwn) return false;
  const fits = (node: unknown): boolean => {
    const name = textAt(node, "metadata", "name");
    return name !== own && hasLabels(term, { ...strings(field(node, "metadata", "labels")), [nodeName]: name });
  };
  const labelSelector = lists
    .filter(({ key, values }) => key !== nodeName && values.every((value) => labelValue.test(value)))
    .map(({ key, values }) => `${key} in (${values.join(",")})`)
    .join(",");
  const path = `/api/v1/nodes?${new URLSearchParams({ labelSelector })}`;
  const about = { target: machine, operation: "list the Nodes that a volume fits" };
  const { items } = await client.list({ ...about, path, signal, pageSize, convert: fits, until: fits });
  return items.includes(true);
}
