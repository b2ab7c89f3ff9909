import { LightsoutError, listed, shellWord } from "#events";
import { field, textAt } from "../cluster/kubernetes/json.ts";
import { isReady } from "../cluster/kubernetes/view.ts";
import { readOtherLayouts, type ShardedVolume } from "./longhorn-shards.ts";
import type { ReadObjects, RemovalEffect } from "./port.ts";

/** `undefined` if the cluster does not have this kind of storage. */
type Effects = Promise<RemovalEffect[] | undefined>;

async function readCore(readObjects: ReadObjects, path: string, signal?: AbortSignal): Promise<readonly unknown[]> {
  const objects = await readObjects(path, signal);
  if (objects) return objects;
  throw new LightsoutError("LO_STORAGE", `${path} cannot be listed`, { hint: "Check the server in the kubeconfig" });
}

/** Longhorn clears `healthyAt` before it rebuilds a replica. A stopped replica of a detached volume keeps it. */
const isComplete = (replica: unknown): boolean =>
  textAt(replica, "spec", "healthyAt") !== "" && !textAt(replica, "spec", "failedAt") && !textAt(replica, "metadata", "deletionTimestamp");

/** A volume survives if a Ready Node has another complete replica. Its robustness does not show that: one of one replica is healthy. */
export async function longhornRemoval(readObjects: ReadObjects, node: string, signal?: AbortSignal): Effects {
  const replicas = await readObjects("/apis/longhorn.io/v1beta2/replicas", signal);
  if (!replicas) return undefined;
  const nodeOf = (replica: unknown): string => textAt(replica, "spec", "nodeID");
  const volumeOf = (replica: unknown): string => textAt(replica, "spec", "volumeName");
  const own = replicas.filter((replica) => nodeOf(replica) === node);
  const { sharded, unlocated } = await readOtherLayouts(readObjects, signal);
  const ownSharded = sharded.filter(({ shards }) => shards.some((shard) => shard.node === node));
  const effects: RemovalEffect[] = unlocated ? [{ what: unlocated.why, atRisk: unlocated.volumes, fix: unlocated.fix }] : [];
  if (own.length + ownSharded.length === 0) return effects;

  const nodes = await readCore(readObjects, "/api/v1/nodes", signal);
  const staying = new Set(nodes.filter(isReady).map((other) => textAt(other, "metadata", "name")));
  staying.delete(node);
  const copied = new Set(replicas.filter((replica) => staying.has(nodeOf(replica)) && isComplete(replica)).map(volumeOf));
  const volumes = [...new Set(own.map(volumeOf))].toSorted();
  const { atRisk, safe } = Object.groupBy(volumes, (volume) => (copied.has(volume) ? "safe" : "atRisk"));

  const namespace = textAt(own[0], "metadata", "namespace") || "longhorn-system";
  const eviction = JSON.stringify({ spec: { allowScheduling: false, evictionRequested: true } });
  const cleanup = `In Longhorn, disable scheduling on ${node}, then delete its replicas and the node`;
  if (atRisk) {
    const fix = `Evict its replicas, and wait until they have moved: kubectl -n ${shellWord(namespace)} patch nodes.longhorn.io ${node} --type merge -p ${shellWord(eviction)}`;
    effects.push({ what: `No other Ready Node has a healthy Longhorn replica of ${listed(atRisk)}`, atRisk, fix, cleanup });
  }
  if (safe) {
    const what = `Longhorn loses a replica of ${listed(safe)}, and needs another Node with free space to rebuild it`;
    effects.push({ what, atRisk: [], cleanup });
  }
  return [...effects, ...shardEffects(ownSharded, node, staying)];
}

/** An erasure-coded volume survives if Ready Nodes keep as many healthy shards as it has data chunks. */
function shardEffects(volumes: readonly ShardedVolume[], node: string, staying: ReadonlySet<string>): RemovalEffect[] {
  const survives = ({ needs, shards }: ShardedVolume) =>
    shards.filter((shard) => shard.isHealthy && staying.has(shard.node)).length >= needs;
  const cleanup = `In Longhorn, disable scheduling on ${node}, then delete its shards and the node`;
  const fix = `In Longhorn, disable scheduling on ${node} and request its eviction, then wait until its shards have moved`;
  return [...Map.groupBy(volumes, survives)].map(([isSafe, group]) => {
    const names = group.map(({ name }) => name).toSorted();
    return isSafe
      ? { what: `Longhorn loses a shard of ${listed(names)}, and needs another Node with free space to rebuild it`, atRisk: [], cleanup }
      : { what: `The other Ready Nodes have too few healthy Longhorn shards of ${listed(names)}`, atRisk: names, fix, cleanup };
  });
}

/** Only Ceph knows whether its other OSDs can take the data, and Kubernetes does not show that. So every OSD is at risk. */
export async function cephRemoval(readObjects: ReadObjects, node: string, signal?: AbortSignal): Effects {
  if (!(await readObjects("/apis/ceph.rook.io/v1/cephclusters", signal))?.length) return undefined;
  const podsOf = (daemon: string): Promise<readonly unknown[]> =>
    readCore(readObjects, `/api/v1/pods?labelSelector=app%3Drook-ceph-${daemon}`, signal);
  const [osds, monitors] = await Promise.all([podsOf("osd"), podsOf("mon")]);
  const byCluster = Map.groupBy(monitors, (pod) => textAt(pod, "metadata", "namespace"));
  return [...osdEffects(osds, node), ...[...byCluster.values()].flatMap((pods) => monitorEffects(pods, node))];
}

/** After a drain the pod is pending, and only its selector names the Node. */
const isOn = (pod: unknown, node: string): boolean =>
  (field(pod, "spec", "nodeName") ?? field(pod, "spec", "nodeSelector", "kubernetes.io/hostname")) === node;

const daemonsOf = (type: "osd" | "mon", pods: readonly unknown[]): string[] =>
  [...new Set(pods.map((pod) => `${type}.${textAt(pod, "metadata", "labels", "ceph_daemon_id")}`))].toSorted();

function osdEffects(pods: readonly unknown[], node: string): RemovalEffect[] {
  // A portable OSD follows its volume to another Node.
  const own = pods.filter((pod) => isOn(pod, node) && textAt(pod, "metadata", "labels", "portable") !== "true");
  if (own.length === 0) return [];
  const atRisk = daemonsOf("osd", own);
  const ids = atRisk.map((id) => shellWord(id)).join(" ");
  const fix = `In Rook's toolbox, run \`ceph osd out ${ids}\`, wait for \`ceph osd safe-to-destroy ${ids}\`, then purge the OSDs and delete their Deployments`;
  return [{ what: `Ceph still has ${listed(atRisk)} on it`, atRisk, fix, cleanup: fix }];
}

function monitorEffects(pods: readonly unknown[], node: string): RemovalEffect[] {
  const { own, others = [] } = Object.groupBy(pods, (pod) => (isOn(pod, node) ? "own" : "others"));
  if (!own) return [];
  const lost = daemonsOf("mon", own);
  if (daemonsOf("mon", others.filter(isReady)).length * 2 > daemonsOf("mon", pods).length)
    return [{ what: `Ceph loses ${listed(lost)}, and Rook needs another Node to replace it`, atRisk: [] }];
  const fix = "Bring back the other monitors, or raise mon.count in the CephCluster";
  return [{ what: `Ceph's monitors have no quorum without ${listed(lost)}`, atRisk: lost, fix }];
}
