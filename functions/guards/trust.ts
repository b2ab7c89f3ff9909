import type { Inventory, Trust } from "#adapters/inventory/port.ts";
import type { Guard, Settings } from "#events";
import { byOperator, disrupts, sleeps, wakes } from "../rules/acts.ts";
import { allow, ask } from "./verdict.ts";

/** Trust as it was set, and as it applies now. */
export interface TrustNow {
  /** By an operator for the machine, else by an operator for its pool, else in the configuration. */
  readonly set: Trust;
  /** `auto` counts as `ask` without a valid drill. */
  readonly inForce: Trust;
  /** Why `inForce` is lower than `set`. */
  readonly why?: string;
}

type Lapsed = ((machine: string) => Promise<string | undefined>) | undefined;

/** @param lapsed returns why `auto` counts only as `ask` for this machine: it has passed no drill, or it has changed since its drill */
export async function trustNow(machine: string, settings: Settings, inventory: Inventory, lapsed: Lapsed): Promise<TrustNow> {
  const { pool, trust } = inventory.machine(machine);
  const set = (await settings.trust("machine", machine)) ?? (await settings.trust("pool", pool)) ?? trust;
  const why = set === "auto" ? await lapsed?.(machine) : undefined;
  return why === undefined ? { set, inForce: set } : { set, inForce: "ask", why };
}

/**
 * How much Lightsout may do to a machine: with `observe` it only shows what it would do, with `ask` a person must approve, with `auto` it
 * acts.
 */
export function trustGuard(options: { settings: Settings; inventory: Inventory; lapsed?: Lapsed }): Guard {
  return {
    name: "trust",
    async check(intent) {
      const { machine } = intent;
      const { set, inForce, why: less } = await trustNow(machine, options.settings, options.inventory, options.lapsed);
      if (inForce === "observe") {
        return { says: "observe", reason: `trust is observe, so nothing is done. To be asked instead: lightsout trust ${machine} ask` };
      }
      const why = less === undefined ? `trust is ${set}` : `trust is ${set}, but ${less}`;
      if (inForce === "auto") return allow(why);
      const person = byOperator(intent);
      if (person !== undefined) return allow(`${why}, and ${person} asked for it`);
      if (sleeps(intent) || wakes(intent)) return allow(`${why}, and scale: in its pool is the order`);
      // A run that was allowed to power the machine off may power it on again.
      if (!intent.first && !disrupts(intent)) return allow(`${why}, and its run is under way`);
      return ask(`For ${machine}, ${why}`);
    },
  };
}
