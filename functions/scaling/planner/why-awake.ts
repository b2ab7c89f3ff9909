import { humanDuration } from "#events";
import type { Ports } from "../../shared/define/define.ts";

/** Why a machine in a pool that scales is awake now, or when it sleeps. `undefined` for other machines. */
export async function whyAwake(
  machine: string,
  now: number,
  { capacity, inventory, policy }: Pick<Ports, "capacity" | "inventory" | "policy">,
): Promise<string | undefined> {
  if (!policy.scale.has(inventory.machine(machine).pool)) return undefined;
  const { sleepsAt, stays } = (await capacity.of(machine)).learned;
  if (sleepsAt === undefined) return stays && `It stays awake: ${stays}`;
  return `It is not needed, and goes to sleep ${sleepsAt > now ? `in ${humanDuration(sleepsAt - now)}` : "soon"}`;
}
