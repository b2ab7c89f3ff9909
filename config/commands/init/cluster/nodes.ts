import { isIP } from "node:net";
import { createKubeClient, type KubeClient } from "#adapters/cluster/kubernetes/client.ts";
import { refusal } from "#adapters/cluster/kubernetes/failures.ts";
import { field, items, textAt } from "#adapters/cluster/kubernetes/json.ts";
import type { KubeconfigSource } from "#adapters/cluster/kubernetes/kubeconfig.ts";
import { readObjects } from "#adapters/cluster/kubernetes/objects.ts";
import { nodeView } from "#adapters/cluster/kubernetes/view.ts";
import { cephHealth, longhornHealth } from "#adapters/storage/storage.ts";
import { explain, fullVersion, isPlaceholderUuid, LightsoutError, normaliseUuid, present, systemClock } from "#events";
import type { Signs } from "../signs.ts";
import type { Traits } from "./traits.ts";

/** What the cluster knows of one machine. */
export interface Seen extends Signs {
  readonly node: string;
  readonly runsTalos: boolean;
  /** Its Talos has answered. */
  readonly isRead?: true;
  readonly manufacturer?: string | undefined;
  readonly model?: string | undefined;
  readonly traits: Traits;
  /** Of its schematic, for a person to read. */
  readonly extensions?: readonly string[] | undefined;
  readonly notes: readonly string[];
}

const storages = { ceph: cephHealth, longhorn: longhornHealth } as const;
export type StorageKind = keyof typeof storages;

/** Reads the Nodes, in the order of their names, and which replicated storage the cluster has. */
export async function readCluster(
  kubeconfig: KubeconfigSource,
  say: (line: string) => void,
): Promise<{ readonly nodes: readonly Seen[]; readonly storage: readonly StorageKind[] }> {
  const client = createKubeClient({ kubeconfig, clock: systemClock });
  try {
    const listed = await client.list({ path: "/api/v1/nodes", target: "the cluster", operation: "list Nodes", convert: seenIn });
    const { compare } = new Intl.Collator("en", { numeric: true });
    const nodes = (listed.items as (Seen | undefined)[]).filter((one) => one !== undefined);
    return { nodes: nodes.toSorted((one, other) => compare(one.node, other.node)), storage: await findStorage(client, say) };
  } catch (error) {
    if (!(error instanceof LightsoutError) || ![401, 403].includes(refusal(error)?.status ?? 0)) throw error;
    // The usual hint is about Lightsout's own account.
    throw new LightsoutError(error.code, error.message, {
      cause: error,
      hint: "Specify an administrator's credentials with --kubeconfig or --context",
    });
  } finally {
    await client.close();
  }
}

async function findStorage(client: KubeClient, say: (line: string) => void): Promise<StorageKind[]> {
  const found: StorageKind[] = [];
  for (const kind of Object.keys(storages) as StorageKind[]) {
    try {
      if (await storages[kind]((path) => readObjects(client, path), systemClock)) found.push(kind);
    } catch (error) {
      say(`Could not check whether the cluster has ${kind}: ${explain(error)}`);
    }
  }
  return found;
}

function seenIn(node: unknown): Seen | undefined {
  const view = nodeView(node, undefined, () => undefined);
  if (!view) return undefined;
  const internal = items(field(node, "status", "addresses")).filter((one) => field(one, "type") === "InternalIP");
  const talos = /^Talos\b.*?(?:\((.+)\))?$/.exec(view.osImage);
  const arch = textAt(node, "status", "nodeInfo", "architecture");
  // Talos tells Kubernetes its schematic, so it is known even of a machine that is off.
  const [schematic] = /^[0-9a-f]{64}$/.exec(textAt(node, "metadata", "annotations", "extensions.talos.dev/schematic")) ?? [];
  const system = talos && {
    version: fullVersion(talos[1] ?? ""),
    kubernetes: fullVersion(view.kubeletVersion),
    image: schematic,
    arch: ["amd64", "arm64"].includes(arch) ? arch : undefined,
  };
  return {
    node: view.name,
    runsTalos: talos !== null,
    uuid: isPlaceholderUuid(view.systemUUID) ? undefined : normaliseUuid(view.systemUUID),
    macs: [],
    address: [...internal.map((one) => textAt(one, "address")), ...view.addresses].find((one) => isIP(one) !== 0),
    traits: present({
      role: view.controlPlane || Object.hasOwn(view.labels, "node-role.kubernetes.io/master") ? "control-plane" : "worker",
      // Shared GPUs count many times, and the file takes no more.
      gpus: Math.min(view.gpus.capacity, 64),
      ...system,
    }),
    notes: [],
  };
}
