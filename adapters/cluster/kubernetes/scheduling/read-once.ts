import type { Load, PendingPod } from "../../../scheduling/port.ts";
import type { KubeClient } from "../client.ts";
import { refusal } from "../failures.ts";
import { completePod } from "./complete.ts";
import { createLoadIndex, isAbsent, isWithheld } from "./load.ts";
import { taintsOf } from "./node.ts";
import { podFacts } from "./pod.ts";
import type { Row, Table } from "./table.ts";

/** Implements `Scheduling.pod`. It also reads what the pod refers to, so it needs no watch. */
export async function readPod(client: KubeClient, name: string, signal?: AbortSignal): Promise<PendingPod | string | undefined> {
  const [, namespace, pod] = /^([a-z0-9-]+)\/([a-z0-9][a-z0-9.-]*)$/.exec(name) ?? [];
  if (pod === undefined) return undefined;
  const about = { target: name, operation: "read pod", signal };
  const object = await client.call({ method: "GET", path: `/api/v1/namespaces/${namespace}/pods/${pod}`, ...about }).catch((error) => {
    if (refusal(error)?.status !== 404) throw error;
  });
  if (object === undefined) return undefined;
  const facts = podFacts(object);
  if (typeof facts === "string") return facts;
  if (facts.node) return `it is bound to the Node ${facts.node}`;

  const fill = async (table: Table<unknown>, path = table.path) => {
    const { convert, replace } = table;
    try {
      replace((await client.list({ path, convert, ...about })).items as Row<unknown>[]);
    } catch (error) {
      if (!isAbsent(path, error) && !isWithheld(table, error)) throw error;
    }
  };
  const { related, tables } = createLoadIndex();
  const inNamespace = (table: Table<unknown>) => fill(table, table.path.replace("/api/v1/", `/api/v1/namespaces/${namespace}/`));
  const { capacities, claims, classes, drivers, pods, slices, storageClasses, volumeClaims, volumes } = tables;
  const everywhere = [volumes, claims, classes, slices, storageClasses, capacities, drivers];
  if (facts.uses) await Promise.all([...everywhere.map((table) => fill(table)), ...[pods, volumeClaims].map(inNamespace)]);
  return completePod(facts, related);
}

/** Implements `Cluster.load`. It needs none of the permissions for scaling. */
export async function readLoad(client: KubeClient, signal?: AbortSignal): Promise<Load> {
  const list = async (path: string) => (await client.list({ path, target: path, operation: "check spare capacity", signal })).items;
  return loadOf(...(await Promise.all([list("/api/v1/nodes"), list("/api/v1/pods")])));
}

/** Implements `Scheduling.list`. */
export async function listLoad(client: KubeClient, signal?: AbortSignal): Promise<Load> {
  const { load, tables } = createLoadIndex(taintsOf);
  const fill = async ({ convert, path, replace }: Table<unknown>): Promise<void> => {
    const { items } = await client.list({ path, convert, target: path, operation: "check spare capacity", signal });
    replace(items as Row<unknown>[]);
  };
  await Promise.all([tables.nodes, tables.pods, tables.volumes].map(fill));
  return load();
}

/** Converts Nodes and pods from the API. A taint such as disk pressure counts, because this load is not remembered. */
export function loadOf(nodes: readonly unknown[], pods: readonly unknown[]): Load {
  const { load, tables } = createLoadIndex(taintsOf);
  tables.nodes.replace(nodes.map(tables.nodes.convert));
  tables.pods.replace(pods.map(tables.pods.convert));
  return load();
}
