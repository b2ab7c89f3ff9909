import type { Seen } from "./nodes.ts";
import { unwritten } from "./traits.ts";

/** A text as a part of a name in the file. */
export const slug = (text: string, length: number): string =>
  text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .slice(0, length)
    .replace(/^-|-$/g, "");

/** Returns the first of the names that is free, or the last with a number, and takes it. */
export function takeName(names: readonly string[], taken: Set<string>): string {
  let name = names.find((one) => !taken.has(one));
  for (let number = 2; name === undefined || taken.has(name); number += 1) name = `${names.at(-1)}-${number}`;
  taken.add(name);
  return name;
}

/** Machines of one kind can do the same work. Versions do not count: they differ only until an upgrade is over. */
function kindOf({ traits }: Seen): string {
  const { arch, gpus, image, platform, role, secureBoot } = { ...unwritten, ...traits };
  return role === "control-plane" ? role : JSON.stringify([gpus, image, platform, secureBoot, arch]);
}

const likenessOf = (seen: Seen): string => `${kindOf(seen)} ${seen.traits.role === "worker" ? seen.model : ""}`;

const gpuPool = "gpu";
const isGpuWorker = ({ traits: { gpus = 0, role } }: Seen): boolean => gpus > 0 && role !== "control-plane";

/**
 * Puts new machines into pools, by name. One that is like machines of the file joins their pool. Other GPU workers share one pool, because
 * the planner chooses among different machines, and each pool needs its own `scale`, trust and drill. The rest get a pool for each kind and
 * model; machines of one kind whose models are single share one.
 *
 * @param known the machines of the file that are Nodes; @param taken the names of its pools
 */
export function choosePools(
  fresh: readonly Seen[],
  known: readonly { readonly seen: Seen; readonly pool: string }[],
  taken: Set<string>,
): ReadonlyMap<string, readonly Seen[]> {
  const [byLikeness, byKind] = [likenessOf, kindOf].map((keyOf) => usualPools(known, keyOf));
  const alike = Map.groupBy(fresh, likenessOf);
  const isSingle = (seen: Seen): boolean => seen.model === undefined || alike.get(likenessOf(seen))?.length === 1;
  const hasGpuPool = known.some(({ pool, seen }) => pool === gpuPool && isGpuWorker(seen));
  const poolOf = (seen: Seen): string | undefined =>
    byLikeness?.get(likenessOf(seen)) ??
    (isSingle(seen) ? byKind?.get(kindOf(seen)) : undefined) ??
    (hasGpuPool && isGpuWorker(seen) ? gpuPool : undefined);
  const joining = Map.groupBy(fresh, poolOf);
  // A machine whose model is not known goes with the first model of its kind.
  const firstOfKind = new Map(fresh.flatMap((seen) => (isSingle(seen) ? [] : [[kindOf(seen), likenessOf(seen)] as const])).toReversed());
  const groupOf = (seen: Seen): string => {
    if (isGpuWorker(seen)) return gpuPool;
    if (!isSingle(seen)) return likenessOf(seen);
    return (seen.model === undefined ? firstOfKind.get(kindOf(seen)) : undefined) ?? kindOf(seen);
  };
  const groups = [...Map.groupBy(joining.get(undefined) ?? [], groupOf).values()].toSorted((one, other) => other.length - one.length);
  return new Map([
    ...[...joining].flatMap(([pool, some]) => (pool === undefined ? [] : [[pool, some] as const])),
    ...groups.map((group) => [takeName(namesFor(group), taken), group] as const),
  ]);
}

/** For each key the pool that most of its machines are in. */
function usualPools(known: readonly { readonly seen: Seen; readonly pool: string }[], keyOf: (seen: Seen) => string): Map<string, string> {
  const usual = [...Map.groupBy(known, ({ seen }) => keyOf(seen))].map(([key, some]) => {
    const [most] = [...Map.groupBy(some, ({ pool }) => pool)].toSorted(([, one], [, other]) => other.length - one.length);
    return [key, most?.[0] ?? ""] as const;
  });
  return new Map(usual);
}

/** The largest pool gets the plain name, and the others say how they differ. */
function namesFor(group: readonly Seen[]): string[] {
  const { gpus = 0, role } = group[0]?.traits ?? {};
  const plain = role === "control-plane" ? role : gpus > 0 ? gpuPool : "worker";
  const models = new Set(group.flatMap(({ model }) => model ?? []));
  const model = models.size === 1 ? slug([...models].join(), 40) : "";
  return [plain, ...(model ? [`${plain}-${model}`] : [])];
}
