import { type ActIntent, builtinTypeOf, cutsPower, type Guard, hasCut, lastAct, orderInstead, type Reservations } from "#events";
import { takesDown } from "../rules/acts.ts";
import { budgetKeysOf, budgetsOf, freeAgain, ownBudgetKey, usesBudget } from "../rules/budget.ts";
import { type Answer, allow, wait } from "../rules/verdict.ts";

/**
 * Limits how often machines are recovered or repaired. Only functions that declare a limit are counted and held back; what
 * people request does not count. When the budget of the machine or of the fleet is used up, the run waits before its first act until the
 * budget is free again, and names the command that recovers the machine anyway. A run reserves its place in the budget before it cuts the
 * power, and keeps it.
 */
export function budgetGuard(options: { reservations: Reservations; now: () => number }): Guard {
  const { reservations, now } = options;
  const preview = async (intent: ActIntent): Promise<Answer> => {
    if (!usesBudget(intent)) return allow("it uses no budget");
    return (await spent(intent)) ?? allow("within budget");
  };
  /** Names the budget that is free again last; `undefined` if none is used up. */
  const spent = async (intent: ActIntent): Promise<Answer | undefined> => {
    const { function: spec, machine, run } = intent;
    const all = budgetsOf(intent);
    const used = await Promise.all(all.map(({ key }) => reservations.uses(key)));
    if (used.every((uses) => uses.length === 0)) return undefined;
    const found = all.flatMap(({ rates, whose }, index) => {
      const free = freeAgain(rates, used[index]?.filter((use) => use.run !== run) ?? [], now());
      return free ? [{ free, whose }] : [];
    });
    const [last] = found.toSorted((a, b) => b.free.at - a.free.at);
    if (!last) return undefined;
    const { free, whose } = last;
    const by = free.by.map((use) => use.run.slice(0, 12)).join(", ");
    const sooner = orderInstead(builtinTypeOf(spec.on), machine);
    return wait(
      `${whose} is used up (${free.rate}, by runs ${by}); free again at ${new Date(free.at).toISOString()}. To do it now: ${sooner}`,
    );
  };
  const giveBack = async ({ machine, run }: { readonly machine: string; readonly run: string }) => {
    for (const key of budgetKeysOf(machine)) await reservations.giveBack(key, run);
  };
  return {
    name: "budget",
    reserves: true,
    concerns: usesBudget,
    preview,
    has: async ({ machine, run }) => (await reservations.uses(ownBudgetKey(machine))).some((use) => use.run === run),
    giveBack,
    // The machine came back before its power was cut, or the cut was refused.
    ended: async (run, entries) =>
      hasCut(entries) || lastAct(entries, (verb) => takesDown({ verb }) || verb === "service-restart") ? undefined : giveBack(run),
    async check(intent) {
      // Only an actual power cut uses up the budget. A machine that comes back before that, or is already off, uses up nothing.
      if (cutsPower(intent.verb) && intent.observed.is === "done") return allow("it is already off, so it uses no budget");
      if (!usesBudget(intent) || intent.verb === "cordon") return preview(intent);
      const reserved: string[] = [];
      for (const budget of budgetsOf(intent)) {
        const { key, rates, whose } = budget;
        if (await reservations.reserve(key, intent.run, now(), (used) => freeAgain(rates, used, now()) === undefined)) reserved.push(key);
        else {
          for (const earlier of reserved) await reservations.giveBack(earlier, intent.run);
          return (await spent(intent)) ?? wait(`${whose} was used up a moment ago`);
        }
      }
      return allow("within budget");
    },
  };
}
