import dns from "node:dns";
import { isIP } from "node:net";
import type { Ask } from "./client.ts";
import { getResource } from "./resources.ts";
import { flag, items, record, text } from "./spec.ts";

/**
 * KubePrism opens a TCP connection to each API server every 20 s, and gives one up after four failures. The condition `nodeReady` would
 * not do: Talos keeps its last value while the API is down (controllers/k8s/kubeprism.go and node_status.go).
 */
export async function readReachesApi(ask: Ask, signal: AbortSignal | undefined): Promise<boolean | undefined> {
  const kind = { namespace: "k8s", type: "KubePrismStatuses.kubernetes.talos.dev", id: "k8s-loadbalancer" };
  const healthy = (await getResource(ask, kind, { operation: "KubePrism status", signal }))?.healthy;
  return healthy === "true" || healthy === "false" ? flag(healthy) : undefined;
}

/** KubePrism lists the cluster's endpoint first, and then the discovered control planes (controllers/k8s/kubeprism_endpoints.go). */
export async function readClusterEndpoint(ask: Ask, signal: AbortSignal | undefined): Promise<readonly string[] | undefined> {
  const kind = { namespace: "k8s", type: "KubePrismEndpoints.kubernetes.talos.dev", id: "k8s-cluster" };
  const endpoints = (await getResource(ask, kind, { operation: "KubePrism endpoints", signal }))?.endpoints;
  const host = text(record(items(endpoints)[0])?.host);
  if (host === undefined) return undefined;
  if (isIP(host)) return [host];
  return await new Promise((resolve) => {
    dns.lookup(host, { all: true }, (error, found) => resolve(error ? [host] : found.map(({ address }) => address)));
  });
}
