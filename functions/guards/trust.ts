import type { Inventory } from "#adapters/inventory/port.ts";
import type { Settings } from "#events";
import { type Lapsed, trustNow } from "../shared/fleet/restrictions.ts";
import { byOperator, disrupts, liftsTaint, makesRoom, returnsLate, sleeps, wakes } from "../shared/rules/acts.ts";
import { allow, ask, type BuiltinGuard } from "../shared/rules/verdict.ts";

/** Applies the machine's trust: `observe` only reports, `ask` requires approval, and `auto` proceeds. */
export function trustGuard(options: { settings: Settings; inventory: Inventory; lapsed?: Lapsed | undefined }): BuiltinGuard {
  return {
    name: "trust",
    withdrawsQuestions: true,
    async check(intent) {
      const { machine } = intent;
      const { set, inForce, why: whyLower } = await trustNow(machine, options.settings, options.inventory, options.lapsed);
      if (inForce === "observe") {
        return {
          says: "observe",
          reason: `trust is observe, so no action is taken. To get approval requests instead: lightsout trust ${machine} ask`,
        };
      }
      const why = whyLower === undefined ? `trust is ${set}` : `trust is ${set}, but ${whyLower}`;
      if (inForce === "auto") return allow(why);
      const person = byOperator(intent);
      if (person !== undefined) return allow(`${why}, and ${person} requested it`);
      if (sleeps(intent) || wakes(intent) || makesRoom(intent)) return allow(`${why}, and its pool's scale section allows this`);
      if (returnsLate(intent) || liftsTaint(intent)) return allow(`${why}, and it finishes a run that was allowed`);
      // A run that was allowed to power the machine off may power it on again.
      if (!intent.first && !disrupts(intent)) return allow(`${why}, and the run is already in progress`);
      return ask(`Automatic actions on ${machine} need approval: its ${why}`);
    },
  };
}
