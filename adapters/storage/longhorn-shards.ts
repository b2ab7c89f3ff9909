import { listed } from "#events";
import { refusal } from "../cluster/kubernetes/failures.ts";
import { field, textAt } from "../cluster/kubernetes/json.ts";
import type { ReadObjects } from "./port.ts";

/** An erasure-coded volume. From Longhorn 1.12.1 on it has Shard objects, and no Replica. */
export interface ShardedVolume {
  readonly name: string;
  /** How many shards it needs to be readable. */
  readonly needs: number;
  readonly shards: readonly { readonly node: string; readonly isHealthy: boolean }[];
}

/** Volumes whose data may be on any Node. */
export interface Unlocated {
  readonly volumes: readonly string[];
  readonly why: string;
  readonly fix: string;
}

const nameOf = (volume: unknown): string => textAt(volume, "metadata", "name");
const layoutOf = (volume: unknown): string => textAt(volume, "spec", "dataLayout", "type") || "replicated";

/** Reads the volumes that Longhorn does not keep in replicas. Only a cluster that has such a volume needs the permission for shards. */
export async function readOtherLayouts(
  readObjects: ReadObjects,
  signal?: AbortSignal,
): Promise<{ readonly sharded: readonly ShardedVolume[]; readonly unlocated?: Unlocated }> {
  const volumes = (await readObjects("/apis/longhorn.io/v1beta2/volumes", signal)) ?? [];
  const others = volumes.filter((volume) => layoutOf(volume) !== "replicated");
  const shards = others.some((volume) => layoutOf(volume) === "sharded") ? await readShards(readObjects, signal) : [];
  // A ShardGroup has the name of its volume (controller/volume_controller.go).
  const byVolume = Map.groupBy(shards ?? [], (shard) => textAt(shard, "spec", "shardGroupName"));
  const { known = [], unknown } = Object.groupBy(others, (volume) =>
    layoutOf(volume) === "sharded" && byVolume.has(nameOf(volume)) ? "known" : "unknown",
  );
  const sharded = known.map((volume) => ({
    name: nameOf(volume),
    needs: Number(field(volume, "spec", "dataLayout", "dataChunks")) || Number.POSITIVE_INFINITY,
    shards: (byVolume.get(nameOf(volume)) ?? []).map((shard) => ({
      node: textAt(shard, "spec", "nodeID"),
      isHealthy: textAt(shard, "status", "state") === "normal" && !textAt(shard, "metadata", "deletionTimestamp"),
    })),
  }));
  if (!unknown) return { sharded };
  const names = unknown.map((volume) => `${nameOf(volume)} (layout ${layoutOf(volume)})`);
  const why = `Lightsout cannot tell which Nodes have the data of the Longhorn volume ${listed(names)}`;
  const fix = shards
    ? "Move the data to a replicated volume, or upgrade Lightsout"
    : "Allow Lightsout to list shards: lightsout file rbac.yaml | kubectl apply -f -";
  return { sharded, unlocated: { volumes: unknown.map(nameOf), why, fix } };
}

/** `undefined` without the permission. */
async function readShards(readObjects: ReadObjects, signal?: AbortSignal): Promise<readonly unknown[] | undefined> {
  try {
    return (await readObjects("/apis/longhorn.io/v1beta2/shards", signal)) ?? [];
  } catch (error) {
    if (refusal(error)?.status === 403) return undefined;
    throw error;
  }
}
