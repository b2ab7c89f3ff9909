import { abridged, type Clock, explain, ignoreDeviceFailure, LightsoutError } from "#events";
import { refusal } from "../cluster/kubernetes/failures.ts";
import { entries, field, items, textAt } from "../cluster/kubernetes/json.ts";
import { cephOsds, longhornDisks } from "./devices.ts";
import { readOtherLayouts } from "./longhorn-shards.ts";
import type { ReadObjects, Storage, StorageKind } from "./port.ts";
import { cephRemedy, longhornRemedy, type VolumeTrouble } from "./remedies.ts";
import { cephRemoval, longhornRemoval } from "./removal.ts";
import { createUncheckedStorage } from "./unchecked.ts";

export type { ReadObjects };

/** Health of one kind of storage. */
export interface StorageHealth {
  readonly healthy: boolean;
  readonly why: string;
}

const kinds = { ceph: cephHealth, longhorn: longhornHealth } as const;
const devices = { ceph: cephOsds, longhorn: longhornDisks } as const;
const removals = { ceph: cephRemoval, longhorn: longhornRemoval } as const;
const holders = { ceph: cephNodes, longhorn: longhornNodes } as const;

/**
 * Checks the storage of a cluster. `auto` looks for every known kind, and those that exist must be healthy. A kind that is named must
 * exist. `none` is for a cluster whose machines store nothing that others need. No response means not healthy.
 *
 * @param options.clock the time of day, which is compared with timestamps of the cluster's components
 */
export function createStorage(options: {
  readObjects: ReadObjects;
  kind: "auto" | "none" | keyof typeof kinds;
  clock: Clock;
}): Pick<Storage, "health" | "nodes" | "lostWithNode" | "devices" | "removalEffects" | "wipeWarning"> {
  const { clock, kind, readObjects } = options;
  const asked = kind === "auto" ? Object.keys(kinds) : kind === "none" ? [] : [kind];
  const readEach = async <Item>(read: (kind: StorageKind) => Promise<readonly Item[] | undefined>): Promise<Item[]> => {
    const found = await Promise.all(asked.map((name) => read(name as StorageKind)));
    if (kind !== "auto" && found.includes(undefined))
      throw new LightsoutError("LO_STORAGE", `the storage is declared as ${kind}, but the cluster has none`, {
        hint: "Correct `storage`",
      });
    return found.flatMap((items) => items ?? []);
  };
  const unchecked = kind === "auto" ? createUncheckedStorage(readObjects, clock) : undefined;
  // The Node may be deleted already, so its labels are not consulted.
  const wipeWarning: Storage["wipeWarning"] = async (signal) => {
    // A rebuild may be what repairs the API, so a failed reading must not stop it.
    const found = await unchecked?.describe(true, signal).catch(ignoreDeviceFailure);
    return found && `${found}. Make sure that every volume has a replica on another machine`;
  };
  return {
    wipeWarning,
    async nodes(signal, filter) {
      const known = await readEach((name) => holders[name](readObjects, signal));
      return new Map([...(unchecked && !filter?.onlyKnown ? await unchecked.nodes(filter?.isFresh === true, signal) : []), ...known]);
    },
    async removalEffects(node, signal) {
      const effects = await readEach((name) => removals[name](readObjects, node, signal));
      const what = await wipeWarning(signal);
      return what === undefined ? effects : [...effects, { what, atRisk: [] }];
    },
    devices: async (of, node, signal) => (asked.includes(of) ? devices[of](readObjects, node, signal) : undefined),
    lostWithNode: async (node, pods, signal) =>
      pods.some(({ owner }) => owner?.startsWith("InstanceManager/")) ? lostByLonghorn(readObjects, node, signal) : undefined,
    async health(signal, { isFresh } = { isFresh: true }) {
      try {
        const results = await Promise.all(
          asked.map(async (name) => [name, await kinds[name as keyof typeof kinds](readObjects, clock, signal)] as const),
        );
        const missing = results.find(([, health]) => health === undefined);
        if (kind !== "auto" && missing) return { healthy: false, why: `the storage is declared as ${kind}, but the cluster has none` };
        const there = results.flatMap(([, health]) => health ?? []);
        const unhealthy = there.filter(({ healthy }) => !healthy);
        if (unhealthy.length > 0) return { healthy: false, why: unhealthy.map(({ why }) => why).join("; ") };
        if (there.length > 0) return { healthy: true, why: there.map(({ why }) => why).join("; ") };
        const found = await unchecked?.describe(isFresh, signal);
        if (found !== undefined) return { healthy: true, unchecked: true, why: found };
        return {
          healthy: true,
          none: true,
          why: kind === "none" ? "no replicated storage, as declared" : `no replicated storage (looked for ${asked.join(", ")})`,
        };
      } catch (error) {
        if (!(error instanceof LightsoutError)) throw error;
        return { healthy: false, why: `the state of the storage is unknown: ${explain(error)}` };
      }
    },
  };
}

/** Rook checks Ceph once a minute (`defaultStatusCheckInterval`). A status that is older than this limit is not trusted. */
const staleMs = 10 * 60_000;

/**
 * Ceph as Rook runs it: every CephCluster must report HEALTH_OK, and Rook must have checked it recently. HEALTH_WARN is not enough: a
 * cluster that has just lost a host reports it, and the next host may hold the last copy.
 *
 * Rook: `status.ceph` of ceph.rook.io/v1 CephCluster (pkg/operator/ceph/cluster/cephstatus.go).
 */
export async function cephHealth(readObjects: ReadObjects, clock: Clock, signal?: AbortSignal): Promise<StorageHealth | undefined> {
  const clusters = await readObjects("/apis/ceph.rook.io/v1/cephclusters", signal);
  if (clusters === undefined || clusters.length === 0) return undefined;
  const problems = clusters.flatMap((one) => cephTrouble(one, clock.now()) ?? []);
  return problems.length === 0 ? { healthy: true, why: "Ceph is HEALTH_OK" } : { healthy: false, why: problems.join("; ") };
}

function cephTrouble(cluster: unknown, now: number): string | undefined {
  const name = word(field(cluster, "metadata", "name"));
  const status = field(cluster, "status", "ceph");
  if (field(status, "health") !== "HEALTH_OK") {
    const details = field(status, "details");
    const checks = entries(details)
      .slice(0, 4)
      .map(([code, check]) => [code, textAt(check, "message")] as const);
    const remedy = cephRemedy(checks, textAt(cluster, "metadata", "namespace") || "rook-ceph");
    const why = checks.length > 0 ? ` (${checks.map(([code]) => code).join(", ")}). ${remedy}` : "";
    return `Ceph ${name} reports ${word(field(status, "health"))}${why}`;
  }
  const checked = word(field(status, "lastChecked"));
  const age = now - Date.parse(checked);
  if (Math.abs(age) <= staleMs) return undefined;
  return `Ceph ${name} was HEALTH_OK when Rook last checked it, at ${checked}: check the pod rook-ceph-operator`;
}

/**
 * Longhorn is healthy if every attached volume has all its replicas and nothing is being rebuilt. For a detached volume Longhorn only
 * reports whether it is faulted. A volume that is attaching or detaching counts as unhealthy.
 *
 * Longhorn: `status.state` and `status.robustness` of longhorn.io/v1beta2 Volume; `status.rebuildStatus` and `status.replicaModeMap` (RW,
 * WO while rebuilding, ERR) of its Engine.
 */
export async function longhornHealth(readObjects: ReadObjects, _: Clock, signal?: AbortSignal): Promise<StorageHealth | undefined> {
  const volumes = await readObjects("/apis/longhorn.io/v1beta2/volumes", signal);
  if (volumes === undefined) return undefined;
  const engines = (await readObjects("/apis/longhorn.io/v1beta2/engines", signal)) ?? [];
  const problems = [...new Set([...volumes.flatMap((one) => volumeTrouble(one) ?? []), ...engines.flatMap((one) => rebuild(one) ?? [])])];
  if (problems.length === 0)
    return {
      healthy: true,
      why: volumes.length === 1 ? "Longhorn's volume is healthy" : `Longhorn's ${volumes.length} volumes are healthy`,
    };
  const troubled = volumes.filter((one) => volumeTrouble(one) !== undefined).map(troubleOf);
  // Time mends the others.
  const first = troubled.find(({ isUnscheduled, robustness }) => isUnscheduled || robustness === "faulted") ?? troubled[0];
  return {
    healthy: false,
    why: `Longhorn: ${abridged(problems, 4)}${first ? `. For ${first.name}: ${longhornRemedy(first)}` : ""}`,
  };
}

function volumeTrouble(volume: unknown): string | undefined {
  const [state, robustness] = [field(volume, "status", "state"), field(volume, "status", "robustness")];
  const settled = state === "attached" || state === "detached";
  if (state === "attached" && robustness === "healthy") return undefined;
  if (state === "detached" && robustness !== "faulted") return undefined;
  return `${word(field(volume, "metadata", "name"))} is ${word(settled ? robustness : state)}`;
}

function troubleOf(volume: unknown): VolumeTrouble {
  const name = word(field(volume, "metadata", "name"));
  const namespace = textAt(volume, "metadata", "namespace") || "longhorn-system";
  const conditions = items(field(volume, "status", "conditions"));
  const isUnscheduled = conditions.some((one) => field(one, "type") === "Scheduled" && field(one, "status") === "False");
  return { name, namespace, isUnscheduled, robustness: field(volume, "status", "robustness") };
}

function rebuild(engine: unknown): string | undefined {
  const rebuilding = values(field(engine, "status", "rebuildStatus")).find((one) => field(one, "isRebuilding") === true);
  const modes = values(field(engine, "status", "replicaModeMap"));
  const volume = word(field(engine, "spec", "volumeName"));
  if (rebuilding !== undefined) return `${volume} is being rebuilt (${Number(field(rebuilding, "progress") ?? 0)} %)`;
  return modes.every((mode) => mode === "RW") ? undefined : `${volume} has an incomplete replica`;
}

/** Names of Nodes, each with the reason why it holds storage. `undefined` if the cluster does not have this kind of storage. */
type Holders = readonly (readonly [string, string])[] | undefined;

const holder = (node: unknown, why: string) => (typeof node === "string" && node !== "" ? [[node, why] as const] : []);

/** The Nodes of Rook's OSDs and monitors. After a drain such a pod is pending, and only its selector names the Node that has its data. */
async function cephNodes(readObjects: ReadObjects, signal?: AbortSignal): Promise<Holders> {
  if (!(await readObjects("/apis/ceph.rook.io/v1/cephclusters", signal))?.length) return undefined;
  const nodesOf = async (daemon: string, called: string) => {
    const pods = await readObjects(`/api/v1/pods?labelSelector=app%3Drook-ceph-${daemon}`, signal);
    if (!pods) throw new LightsoutError("LO_STORAGE", "the pods of Ceph cannot be listed", { hint: "Check the server in the kubeconfig" });
    return pods.flatMap((pod) => {
      const node = field(pod, "spec", "nodeName") ?? field(pod, "spec", "nodeSelector", "kubernetes.io/hostname");
      const id = field(pod, "metadata", "labels", "ceph_daemon_id") ?? field(pod, "metadata", "name");
      return holder(node, `it runs Ceph ${called} ${word(id)}`);
    });
  };
  return (await Promise.all([nodesOf("mon", "monitor"), nodesOf("osd", "OSD")])).flat();
}

/** The Nodes with a replica or a shard of Longhorn. A stopped replica counts too: it has the data of a detached volume. */
async function longhornNodes(readObjects: ReadObjects, signal?: AbortSignal): Promise<Holders> {
  const replicas = await readObjects("/apis/longhorn.io/v1beta2/replicas", signal);
  if (!replicas) return undefined;
  const { sharded, unlocated } = await readOtherLayouts(readObjects, signal);
  if (unlocated) throw new LightsoutError("LO_STORAGE", unlocated.why, { hint: unlocated.fix });
  return [
    ...sharded.flatMap(({ name, shards }) => shards.flatMap(({ node }) => holder(node, `it has a Longhorn shard of ${name}`))),
    ...replicas.flatMap((replica) =>
      holder(field(replica, "spec", "nodeID"), `it has a Longhorn replica of ${word(field(replica, "spec", "volumeName"))}`),
    ),
  ];
}

/**
 * Longhorn deletes its record of a Node with the Node, and its webhook permits that only if scheduling is off. The next record allows
 * scheduling again, and has a default disk (controller/kubernetes_node_controller.go, webhook/resources/node/validator.go).
 */
async function lostByLonghorn(readObjects: ReadObjects, node: string, signal?: AbortSignal): Promise<string | undefined> {
  try {
    const record = (await readObjects("/apis/longhorn.io/v1beta2/nodes", signal))?.find((one) => field(one, "metadata", "name") === node);
    return record && field(record, "spec", "allowScheduling") !== true
      ? "Longhorn would forget that scheduling is disabled for it"
      : undefined;
  } catch (error) {
    if (refusal(error)?.status !== 403) throw error;
    return "Longhorn may lose its settings, and Lightsout lacks permission to read them: lightsout file rbac-scale.yaml | kubectl apply -f -";
  }
}

const values = (map: unknown): readonly unknown[] => (typeof map === "object" && map !== null ? Object.values(map) : []);

/** The value as text for messages. */
const word = (value: unknown): string => (typeof value === "string" && value !== "" ? value : "nothing");
