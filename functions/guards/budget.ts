import {
  type ActIntent,
  cutsPower,
  type Guard,
  hasCut,
  isGpuRepair,
  lastAct,
  orderInstead,
  parseRate,
  type Rate,
  type Reservations,
  type Use,
} from "#events";
import { isNameConfirmed, mayStopWork, revives, takesDown } from "../rules/acts.ts";
import { type Answer, allow, wait } from "./verdict.ts";

/**
 * When all rates allow one more use, and which rate is the last to allow it; `undefined` if all rates allow it now. `by` are the uses that
 * count against that rate, oldest first.
 */
export function freeAgain(
  rates: readonly Rate[],
  used: readonly Use[],
  now: number,
): { readonly rate: Rate; readonly at: number; readonly by: readonly Use[] } | undefined {
  const broken = rates.flatMap((rate) => {
    const { count, windowMs } = parseRate(rate);
    const by = used.filter((use) => use.at > now - windowMs).toSorted((a, b) => a.at - b.at);
    // One more use is allowed when this use has left the window.
    const last = by.at(-count);
    return last === undefined ? [] : [{ rate, at: last.at + windowMs, by }];
  });
  return broken.toSorted((a, b) => b.at - a.at)[0];
}

/**
 * The fleet has separate budgets for recoveries and for GPU repairs, so that faulty GPUs cannot keep a lost machine from being recovered.
 */
const ofRecoveries = { key: "fleet", whose: "the fleet's budget" };
const ofGpus = { key: "fleet-gpus", whose: "the fleet's budget for GPUs" };

/**
 * Limits how often machines are recovered, or restarted for their GPUs. Only functions that declare a limit are counted and held back; what
 * people request does not count. When the budget of the machine or of the fleet is used up, the run waits before its first act until the
 * budget is free again, and names the command that recovers the machine anyway. A run reserves its place in the budget before it cuts the
 * power, and keeps it.
 */
export function budgetGuard(options: { reservations: Reservations; now: () => number }): Guard {
  const { reservations, now } = options;
  const budgets = ({ machine, function: { limit = {}, on } }: ActIntent) => [
    { key: `machine/${machine}`, whose: `${machine}'s budget`, rates: limit.perMachine ?? [] },
    { ...(isGpuRepair(on.type) ? ofGpus : ofRecoveries), rates: limit.fleet === undefined ? [] : [limit.fleet] },
  ];
  // The out-of-service taint does not count: the machine is already off.
  const counts = (intent: ActIntent) =>
    intent.function.limit !== undefined && mayStopWork(intent) && !(revives(intent) && isNameConfirmed(intent));
  const preview = async (intent: ActIntent): Promise<Answer> => {
    if (!counts(intent)) return allow("it uses no budget");
    return (await spent(intent)) ?? allow("within budget");
  };
  /** Names the budget that is free again last; `undefined` if none is used up. */
  const spent = async (intent: ActIntent): Promise<Answer | undefined> => {
    const { function: spec, machine, run } = intent;
    const all = budgets(intent);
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
    const sooner = orderInstead(spec.on.type, machine);
    return wait(
      `${whose} is used up (${free.rate}, by runs ${by}); free again at ${new Date(free.at).toISOString()}. To do it now: ${sooner}`,
    );
  };
  const giveBack = async ({ machine, run }: { readonly machine: string; readonly run: string }) => {
    for (const key of [`machine/${machine}`, ofRecoveries.key, ofGpus.key]) await reservations.giveBack(key, run);
  };
  return {
    name: "budget",
    reserves: true,
    concerns: counts,
    preview,
    has: async ({ machine, run }) => (await reservations.uses(`machine/${machine}`)).some((use) => use.run === run),
    giveBack,
    // The machine came back before its power was cut, or the cut was refused.
    ended: async (run, entries) => (hasCut(entries) || lastAct(entries, (verb) => takesDown({ verb })) ? undefined : giveBack(run)),
    async check(intent) {
      // Only an actual power cut uses up the budget. A machine that comes back before that, or is already off, uses up nothing.
      if (cutsPower(intent.verb) && intent.observed.is === "done") return allow("it is already off, so it uses no budget");
      if (!counts(intent) || intent.verb === "cordon") return preview(intent);
      const reserved: string[] = [];
      for (const budget of budgets(intent)) {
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
