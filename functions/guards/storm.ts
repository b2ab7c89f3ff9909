import type { NodeView } from "#adapters/cluster/port.ts";
import { type ActIntent, type Clock, cached, type Storm } from "#events";
// biome-ignore lint/style/noRestrictedImports: a known dependency on a feature; add no others
import { type OutageSources, readStorms } from "../recovery/outage.ts";
import { isAutomatic, mayStopWork } from "../rules/acts.ts";
import type { StormLimits } from "../rules/storms.ts";
import { fleet, nextStorms } from "../rules/storms.ts";
import { allow, type BuiltinGuard, wait } from "../rules/verdict.ts";
import { cannotBeCut } from "../rules/ways.ts";

/**
 * Blocks new recoveries during a mass failure and for a while afterwards, because the network is the likely cause. It checks the current
 * state of the whole fleet, each switch and each PDU. A recovery continues if it has already powered its machine off, or can only wake it.
 */
export function stormGuard(options: {
  nodes: () => Promise<readonly NodeView[]>;
  storms: () => Promise<readonly Storm[]>;
  sources: OutageSources;
  clock: Clock;
  limits: StormLimits;
}): BuiltinGuard {
  const { clock, limits, nodes, sources, storms } = options;
  const groupsNow = cached(clock, async () => readStorms(await nodes(), sources, limits));
  const concerns = (intent: ActIntent) => isAutomatic(intent) && mayStopWork(intent);
  return {
    name: "storm",
    concerns,
    async check(intent) {
      if (!concerns(intent)) return allow("this action does not start a recovery");
      const machine = sources.inventory.machine(intent.machine);
      if (cannotBeCut(machine)) return allow("Lightsout can only wake it, which is safe during a mass failure");
      const mine = [fleet, ...machine.domains];
      const all = "To list the unresponsive machines, or to recover them anyway: lightsout recover";
      const storm = nextStorms(await storms(), [], clock.now(), limits.cooldownMs).find(({ group }) => mine.includes(group));
      // Read the cluster only if the store knows of no storm.
      const group = storm?.group ?? (await groupsNow()).find((one) => mine.includes(one));
      if (group === undefined) return allow("no mass failure");
      return wait(`too many machines in ${group} stopped responding at once. Check the network. ${all}`);
    },
  };
}
