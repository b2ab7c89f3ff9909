import type { Load } from "../../../scheduling/port.ts";
import type { KubeClient } from "../client.ts";
import { createLoadIndex } from "./load.ts";
import { taintsOf } from "./node.ts";

/** Implements `Cluster.load`. It needs none of the permissions for scaling. */
export async function readLoad(client: KubeClient, signal?: AbortSignal): Promise<Load> {
  const list = async (path: string) => (await client.list({ path, target: path, operation: "check spare capacity", signal })).items;
  return loadOf(...(await Promise.all([list("/api/v1/nodes"), list("/api/v1/pods")])));
}

/** Converts Nodes and pods from the API. A taint such as disk pressure counts, because this load is not remembered. */
export function loadOf(nodes: readonly unknown[], pods: readonly unknown[]): Load {
  const { load, tables } = createLoadIndex(taintsOf);
  tables.nodes.replace(nodes.map(tables.nodes.convert));
  tables.pods.replace(pods.map(tables.pods.convert));
  return load();
}
