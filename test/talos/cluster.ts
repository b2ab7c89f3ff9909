import { ok } from "node:assert/strict";
import { isIPv6 } from "node:net";
import { createClient, type Transport } from "@connectrpc/connect";
import { createGrpcTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { parse, parseAllDocuments } from "yaml";
import { createKubeClient } from "#adapters/cluster/kubernetes/client.ts";
import { credentialOf } from "#adapters/cluster/kubernetes/kubeconfig.ts";
import { State } from "#adapters/os/talos/gen/cosi_pb.ts";
import { MachineService } from "#adapters/os/talos/gen/machine_pb.ts";
import { loadTalosconfig } from "#adapters/os/talos/talosconfig.ts";
import { systemClock } from "#events";
import type { SimNode } from "#test/lab/kube-objects.ts";
import type { Options } from "./options.ts";

/** Reads Kubernetes and Talos directly, without Lightsout's Talos adapter. It changes nothing. */
export interface Cluster {
  nodes(): Promise<readonly SimNode[]>;
  version(node: SimNode): Promise<string | undefined>;
  bootId(node: SimNode): Promise<string>;
  /** The spec of a resource in the namespace `runtime`. */
  resource<Spec>(node: SimNode, type: string, id: string): Promise<Spec>;
  /** The text of the running configuration, or of the one that was stored in this boot. It contains secrets. */
  configuration(node: SimNode, id?: "v1alpha1" | "persistent"): Promise<string>;
  close(): Promise<void>;
}

const isControlPlane = ({ metadata }: SimNode): boolean => "node-role.kubernetes.io/control-plane" in (metadata.labels ?? {});

function usualEndpoint({ metadata, status }: SimNode): string {
  const host = status.addresses?.find(({ type }) => type === "InternalIP")?.address;
  ok(host, `The Node ${metadata.name} has no InternalIP`);
  return `${isIPv6(host) ? `[${host}]` : host}:50000`;
}

/** Opens the cluster that the flags name. */
export function openCluster(options: Options, endpointOf = usualEndpoint): Cluster {
  const kubeconfig = { file: options.kubeconfig };
  const { kind } = credentialOf(kubeconfig);
  // A login program would take its credentials from the environment or the home folder.
  ok(kind === "certificate" || kind === "token", `The login in ${kubeconfig.file} is of the kind "${kind}". Use a certificate or a token`);
  const { ca, cert, key } = loadTalosconfig({ file: options.talosconfig });
  const kube = createKubeClient({ kubeconfig, clock: systemClock, timeoutMs: 60_000 });

  async function ask<Answer>(node: SimNode, call: (transport: Transport) => Promise<Answer>): Promise<Answer> {
    const baseUrl = `https://${endpointOf(node)}`;
    // The CA identifies the cluster, and the boot id the machine.
    const sessionManager = new Http2SessionManager(baseUrl, {}, { ca, cert, key, checkServerIdentity: () => undefined });
    try {
      return await call(createGrpcTransport({ baseUrl, sessionManager, defaultTimeoutMs: 60_000 }));
    } finally {
      sessionManager.abort();
    }
  }
  const specOf = (node: SimNode, namespace: string, type: string, id: string): Promise<string> =>
    ask(node, async (transport) => (await createClient(State, transport).get({ namespace, type, id })).resource?.spec?.yamlSpec ?? "");

  return {
    nodes: async () => (await kube.list({ path: "/api/v1/nodes", target: options.cluster, operation: "list nodes" })).items as SimNode[],
    version: (node) =>
      ask(node, async (transport) => (await createClient(MachineService, transport).version({})).messages[0]?.version?.tag),
    bootId: (node) =>
      ask(node, async (transport) => {
        const parts = await Array.fromAsync(createClient(MachineService, transport).read({ path: "/proc/sys/kernel/random/boot_id" }));
        return String(Buffer.concat(parts.map(({ bytes }) => bytes))).trim();
      }),
    resource: async (node, type, id) => parse(await specOf(node, "runtime", `${type}.runtime.talos.dev`, id)),
    async configuration(node, id = "v1alpha1") {
      const spec = await specOf(node, "config", "MachineConfigs.config.talos.dev", id);
      // From Talos 1.12 on, the spec is a YAML string.
      return /^[|>"']/.test(spec) ? parse(spec) : spec;
    },
    close: async () => kube.close(),
  };
}

/** Throws unless both files lead to the same machines, and these have the given cluster name. Returns the worker to test. */
export async function verifyCluster(cluster: Cluster, options: Options): Promise<SimNode> {
  const nodes = await cluster.nodes();
  ok(nodes.some(isControlPlane), "The cluster has no control plane Node, so its name cannot be verified");
  for (const node of nodes) {
    const { name } = node.metadata;
    const hint = "Check that the machine is up, and that --talosconfig and --kubeconfig are of the same cluster";
    const bootId = await cluster.bootId(node).catch((error: Error) => {
      throw new Error(`Talos on ${name} cannot be read: ${error.message}. ${hint}`);
    });
    ok(bootId === node.status.nodeInfo.bootID, `Talos and the Node ${name} report different boot ids. ${hint}`);
    if (!isControlPlane(node)) continue;
    const documents = parseAllDocuments(await cluster.configuration(node));
    const found = documents.map((document) => document.getIn(["cluster", "clusterName"]) ?? document.get("clusterName")).find(Boolean);
    ok(
      found === options.cluster,
      `${name} is in the cluster "${found}", not "${options.cluster}". Use the files of your disposable cluster`,
    );
  }
  const worker = nodes.find((node) => !isControlPlane(node) && [undefined, node.metadata.name].includes(options.worker));
  ok(worker, `The cluster has no worker ${options.worker ?? "Node"}`);
  ok(
    (await cluster.version(worker)) !== options.to,
    `${worker.metadata.name} already runs ${options.to}. Choose another version with --to`,
  );
  return worker;
}
