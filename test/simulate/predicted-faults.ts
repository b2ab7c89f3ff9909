import { createDice, type Dice } from "#test/fuzz/mutate.ts";
import { exposedAfterSeconds, inFaultyBmcs } from "./faulty-bmcs.ts";
import { inFaultyFunctions } from "./faulty-functions.ts";
import { draw, type Happening } from "./happenings.ts";
import { machineNames } from "./process.ts";
import type { History } from "./simulation.ts";

/** The histories of lower seeds stay as they are. */
const firstWithPredictedFaults = 3_000_000;

const minutes = 60;
/** The time for one failure and its outcome. */
const slot = 25 * minutes;

const hang = (at: number, machine: string): Happening => ({ at, what: "hangs", machine, lasts: 20, nth: 0 });
const pickFrom = (dice: Dice, names: readonly string[]): string => names[dice(names.length)] ?? "";

const withMore = (history: History, more: readonly Happening[]): History => ({
  ...history,
  happenings: [...history.happenings, ...more.filter(({ at }) => at < history.days * 86_400)].toSorted((one, other) => one.at - other.at),
});

/** The times at which nothing else happens for a whole slot before and after, with the happening before each. */
function quietTimes({ days, happenings }: History): { readonly at: number; readonly after: Happening }[] {
  return happenings.flatMap((after, index) => {
    const gap = (happenings[index + 1]?.at ?? days * 86_400) - after.at;
    return Array.from({ length: Math.max(0, Math.floor(gap / slot) - 1) }, (_, nth) => ({ at: after.at + (nth + 1) * slot, after }));
  });
}

/** Gives every second seed a site's functions, with and without bugs. A hang follows every third call. */
export function withOwnFunctions(history: History): History {
  const { days, machines, seed } = history;
  const dice = createDice(seed + 67_000_000);
  if (seed < firstWithPredictedFaults || dice(2) === 0) return history;
  const calls = draw(dice, days, machineNames(machines), inFaultyFunctions).filter((_, index) => index % 4 === 0);
  const more = calls.flatMap((call): Happening[] => {
    const one = dice(4) === 0 ? ({ ...call, what: "a sensor calls a function" } as const) : call;
    return dice(3) === 0 ? [one, hang(one.at + 10 * minutes, one.machine)] : [one];
  });
  return withMore({ ...history, ownFunctions: true }, more);
}

/** Gives every seed busy and lying BMCs. The machine of every second one fails meanwhile. */
export function withFaultyBmcs(history: History): History {
  const { days, machines, seed } = history;
  if (seed < firstWithPredictedFaults) return history;
  const dice = createDice(seed + 71_000_000);
  const faults = draw(dice, days, machineNames(machines), inFaultyBmcs).filter((_, index) => index % 8 === 0);
  const more = faults.flatMap((one): Happening[] => {
    if (dice(2) === 0) return [one];
    if (one.what !== "its BMC lies") return [{ ...one, lasts: one.lasts + 3 * minutes }, hang(one.at + 10, one.machine)];
    const failure = { ...hang(one.at + exposedAfterSeconds + 3 * minutes, one.machine), lasts: one.lasts };
    return [{ ...one, lasts: one.lasts + slot }, dice(2) === 0 ? failure : { ...failure, what: "is cut off" }];
  });
  return withMore(history, more);
}

/** In every third seed, machines hang one after the other until a budget is used up: that of the fleet, or that of one machine. */
export function withSpentBudgets(history: History): History {
  const { machines, seed } = history;
  const dice = createDice(seed + 73_000_000);
  if (seed < firstWithPredictedFaults || dice(3) !== 0) return history;
  const names = machineNames(machines);
  const [first, isOfFleet, times] = [dice(names.length), dice(2) === 0, quietTimes(history)];
  const from = dice(Math.ceil(times.length / 2) + 1);
  const hangs = times.slice(from, from + (isOfFleet ? 5 : 3));
  return withMore(
    history,
    hangs.map(({ at }, nth) => hang(at, names[(first + (isOfFleet ? nth : 0)) % names.length] ?? "")),
  );
}

/**
 * Has the predictions of every seed checked. Other happenings come in bursts, which excuse most predictions, so it adds four hangs a day in
 * quiet times. Every second one hits the machine of the happening before it, whose effect may last.
 */
export function withPredictions(history: History): History {
  const { days, machines, seed } = history;
  if (seed < firstWithPredictedFaults) return { ...history, predictions: true };
  const dice = createDice(seed + 79_000_000);
  const times = quietTimes(history);
  const chosen = Array.from({ length: Math.ceil(4 * days) }).flatMap(() => (times.length > 0 ? times.splice(dice(times.length), 1) : []));
  const hangs = chosen.map(({ after, at }) => hang(at, dice(2) === 0 ? after.machine : pickFrom(dice, machineNames(machines))));
  return withMore({ ...history, predictions: true }, hangs);
}
