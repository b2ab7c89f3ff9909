import { ifAnswered } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { controlPlanesOf } from "../../shared/probes/etcd-picture.ts";
import { askWorkers } from "./quorum.ts";

/**
 * Whether the workers would confirm an outage of all control planes. KubePrism only opens a TCP connection, which a load balancer accepts
 * even without a backend. So the cluster's endpoint must be an address that goes down with the control planes.
 */
export async function canWorkersWitness(ports: Ports, signal: AbortSignal): Promise<boolean> {
  const [worker] = (await askWorkers(ports, signal)).withApi;
  if (worker === undefined) return false;
  const talos = ports.talos.of(worker);
  const [endpoint, members = []] = await Promise.all([
    ifAnswered(() => talos.clusterEndpoint(signal), signal),
    ifAnswered(() => talos.members(signal), signal),
  ]);
  const names = controlPlanesOf(ports);
  const virtual = await Promise.all(names.map((name) => ports.configs.virtualAddresses(name)));
  const nodes = ports.cluster.seen()?.nodes.filter(({ controlPlane }) => controlPlane) ?? [];
  const planes = [...nodes, ...members.filter(({ role }) => role === "control-plane")];
  const own = new Set([
    ...names.flatMap((name) => ports.inventory.machine(name).address ?? []),
    ...planes.flatMap(({ addresses }) => addresses),
    ...virtual.flat(),
  ]);
  return endpoint?.every((address) => own.has(address)) ?? false;
}
