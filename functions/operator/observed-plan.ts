import { type Entry, encodeToken, type LedgerEntry, type PowerSeen, powerKey, type RuntimeContext } from "#events";
import type { Ports } from "../define.ts";
import { actsToCome, type PlanSources } from "./screen/steps-to-come.ts";

type Sources = PlanSources & { readonly runtime: Pick<RuntimeContext, "picture">; readonly ports: Pick<Ports, "policy"> };

/** Returns a function that lists what a run would do to its machine, by the rules of the plan in the dashboard. */
export function createPlanActs(sources: Sources): (id: string, machine: string, journal: readonly Entry[]) => Promise<readonly string[]> {
  const { ports, runtime } = sources;
  return async (id, name, journal) => {
    const machine = ports.inventory.machine(name);
    const entry = (await runtime.picture.records<LedgerEntry>("ledger")).get(encodeToken(name))?.value ?? { machine: name };
    const power = (await runtime.picture.records<PowerSeen>("seen")).get(powerKey(name))?.value;
    return actsToCome(id, journal, { name, machine, entry, power, scale: ports.policy.scale.get(machine.pool) }, sources);
  };
}
