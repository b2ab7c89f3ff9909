import type { ServiceView } from "../port.ts";
import type { KubeClient } from "./client.ts";
import { refusal } from "./failures.ts";
import { field, items, text } from "./json.ts";

const path = "/api/v1/services";

/** Implements `Cluster.services`. Cluster IPs are left out, because a management cluster often uses the same range. */
export async function readServices(client: KubeClient, signal?: AbortSignal): Promise<ServiceView[] | undefined> {
  const list = await client.list({ path, target: path, operation: "list", signal }).catch((error: unknown) => {
    // A proxy that allows only some paths may answer 404.
    if ([403, 404].includes(refusal(error)?.status ?? 0)) return undefined;
    throw error;
  });
  return list?.items.flatMap((service) => {
    const balanced = items(field(service, "status", "loadBalancer", "ingress")).map((ingress) => field(ingress, "ip"));
    const addresses = [...balanced, ...items(field(service, "spec", "externalIPs"))].flatMap((address) => text(address) ?? []);
    const name = text(field(service, "metadata", "name")) ?? "";
    return addresses.length > 0 ? { name, namespace: text(field(service, "metadata", "namespace")) ?? "", addresses } : [];
  });
}
