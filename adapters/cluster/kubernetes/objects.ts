import { DeviceError } from "#events";
import type { KubeClient } from "./client.ts";
import { refusal } from "./failures.ts";
import { field, items } from "./json.ts";

/**
 * The items of any collection; `undefined` when the cluster has no such resource. A 404 alone does not prove that, because a proxy that
 * does not know the cluster answers 404 too. So the cluster's list of API groups is read as well, and must not contain the group.
 */
export async function readObjects(client: KubeClient, path: string, signal?: AbortSignal): Promise<readonly unknown[] | undefined> {
  try {
    return (await client.list({ path, target: path, operation: "list", signal })).items;
  } catch (error) {
    if (refusal(error)?.status !== 404) throw error;
  }
  const group = path.split("/")[2];
  const operation = "list API groups";
  const groups = items(field(await client.call({ method: "GET", path: "/apis", target: path, operation, signal }), "groups"));
  if (groups.length === 0) throw protocol(path, operation, "the API lists no groups, not even its own");
  if (!groups.some((one) => field(one, "name") === group)) return undefined;
  throw protocol(
    path,
    "list",
    `the cluster has ${group}, but not under this path`,
    "Lightsout does not support this API version: check it manually",
  );
}

function protocol(target: string, operation: string, what: string, hint = "Check the server in the kubeconfig"): DeviceError {
  return new DeviceError("LO_CLUSTER_PROTOCOL", { target, operation, effect: "none" }, what, { hint });
}
