import { type Controller, type Round, type RuntimeContext, servingRequested, stableId } from "#events";
import type { Cluster } from "./port.ts";

/** Prefix of a kubelet's user name at the API server. */
const prefix = "system:node:";

/**
 * Watches for kubelets that request a serving certificate, and publishes `serving-requested` once for each request, even if several workers
 * watch. A request for a Node that is not in the inventory is logged and left alone.
 */
export function kubeletCertificatesController(options: {
  cluster: Pick<Cluster, "servingRequests">;
  runtime: Pick<RuntimeContext, "bus" | "log" | "site">;
  inventory: { byNode(node: string): { readonly name: string } | undefined };
  /** Default 10 seconds. */
  everyMs?: number;
}): Controller {
  const { cluster, inventory, runtime, everyMs = 10_000 } = options;
  const { bus, log } = runtime;
  const source = `lightsout/${runtime.site}/serving`;
  let handled = new Set<string>();

  const reconcile = async ({ signal }: Round): Promise<void> => {
    const requests = await cluster.servingRequests(signal);
    if (requests.length === 0 && handled.size === 0) return;
    // Forget requests that are no longer listed: a decided request never comes back.
    handled = new Set(requests.map(({ uid }) => uid).filter((uid) => handled.has(uid)));
    for (const { name, uid, username } of requests.filter((request) => !handled.has(request.uid))) {
      const machine = username.startsWith(prefix) ? inventory.byNode(username.slice(prefix.length))?.name : undefined;
      if (machine === undefined)
        log.note("warn", `${name} asks for a serving certificate as ${username}, which is not the Node of a configured machine: ignored`);
      else await bus.publish(servingRequested, { machine, request: name, uid }, { id: stableId("serving", uid), source });
      handled.add(uid);
    }
  };

  return { name: "kubelet-certificates", task: "read the requests for serving certificates", runsOn: "all", everyMs, reconcile };
}
