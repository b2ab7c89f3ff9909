import type { Machine } from "#adapters/inventory/port.ts";
import { isPowerStale, powerReadSince } from "#events";
import { readFacts } from "../shared/fleet/read-facts.ts";
import type { MachineFacts } from "../shared/fleet/status.ts";

/** Like `readFacts`, for display: stale power readings are left out, so that they show as unknown. */
export async function readShownFacts(...[sources, known]: Parameters<typeof readFacts>): Promise<(machine: Machine) => MachineFacts> {
  const { clock, picture } = sources.runtime;
  const factsOf = await readFacts(sources, known);
  if (!isPowerStale(await powerReadSince(await picture.read()), clock.now())) return factsOf;
  return (machine) => ({ ...factsOf(machine), power: undefined });
}
