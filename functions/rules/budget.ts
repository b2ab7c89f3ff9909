import { type ActIntent, builtinTypeOf, isGpuRepair, parseRate, type Rate, type Use } from "#events";
import { isNameConfirmed, mayStopWork, revives } from "./acts.ts";

/**
 * Whether an act counts against a budget. The out-of-service taint does not: the machine is already off. Nor does the shutdown of a machine
 * that has started only because a revival has cut its mains.
 */
export const usesBudget = (intent: ActIntent): boolean =>
  intent.function.limit !== undefined && mayStopWork(intent) && !(revives(intent) && (intent.hasCut || isNameConfirmed(intent)));

/**
 * The fleet has one budget for recoveries and repairs, and another for GPUs, so that faulty GPUs cannot keep a lost machine from being recovered.
 */
const ofRecoveries = { key: "fleet", whose: "the fleet's budget" };
const ofGpus = { key: "fleet-gpus", whose: "the fleet's budget for GPUs" };

/** The key under which the uses of a machine's own budget are reserved. */
export const ownBudgetKey = (machine: string): string => `machine/${machine}`;

/** The keys of all budgets that a run on this machine may use. */
export const budgetKeysOf = (machine: string): string[] => [ownBudgetKey(machine), ofRecoveries.key, ofGpus.key];

/** The two budgets that an act counts against: its machine's and the fleet's. */
export const budgetsOf = ({ machine, function: { limit = {}, on } }: ActIntent) => [
  { key: ownBudgetKey(machine), whose: `${machine}'s budget`, rates: limit.perMachine ?? [] },
  { ...(isGpuRepair(builtinTypeOf(on)) ? ofGpus : ofRecoveries), rates: [limit.fleet ?? [], limit.siteFleet ?? []].flat() },
];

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
