import { isObject } from "#events";
import { mapAt } from "./cluster/traits.ts";
import type { Task } from "./device.ts";
import type { RawMap } from "./file.ts";
import type { Keys } from "./insert.ts";

/** The keys of a `bmc` without those that a machine of this pool inherits, so that a later change of the defaults reaches it. */
export function withoutInherited(bmc: Keys, settings: RawMap, pool: string): Keys {
  const inherited = { ...mapAt(settings, "defaults", "bmc"), ...mapAt(settings, "pools", pool, "bmc") };
  return Object.fromEntries(Object.entries(bmc).filter(([key, value]) => key === "address" || value !== inherited[key]));
}

/** The keys for a machine, with only what its `bmc` does not inherit. With `--like`, it inherits from the pool of its sibling. */
export function inheriting({ asked, draft }: Task, name: string, keys: Keys): Keys {
  if (!draft.config || !isObject(keys.bmc)) return keys;
  const { machines, settings } = draft.written();
  const poolOf = (machine: string | undefined): unknown => machines.find((one) => one.name === machine)?.pool;
  const pool = String(poolOf(name) ?? poolOf(asked.like) ?? mapAt(settings, "defaults").pool ?? "default");
  // The draft is checked after each entry, so a pool with a login cannot be set later.
  const needsPool = poolOf(name) === undefined && poolOf(asked.like) !== undefined && mapAt(settings, "pools", pool).bmc !== undefined;
  return { ...(needsPool && { pool }), ...keys, bmc: withoutInherited(keys.bmc as Keys, settings, pool) };
}
