import {
  type ActIntent,
  type ActVerb,
  builtinTypeOf,
  type FunctionSpec,
  functionsIn,
  isGpuRepair,
  isUnattended,
  type Payer,
  parseRate,
  payerOf,
  powerOffRequested,
  type Rate,
  reboots,
  senders,
  switchesOff,
  type Use,
} from "#events";
import { isNameConfirmed, mayStopWork, recovers, revives } from "./acts.ts";

/** One counter of restarts, with the rates that limit it. */
export interface Budget {
  readonly key: string;
  readonly whose: string;
  readonly rates: readonly Rate[];
  /** Set for a budget of the site: the part of a function's `limit` that can replace it. */
  readonly part?: "perMachine" | "fleet";
  /** Set if a site's function or a program uses the budget. Such a use never takes the machine's last recovery. */
  readonly isBySite?: boolean;
  /** The uses that count for this run. Default: all. */
  readonly counted?: (used: readonly Use[]) => readonly Use[];
}

type Limit = NonNullable<FunctionSpec["limit"]>;

/** The default of `guards.budget` for a small fleet. */
export const defaultBudget = { perMachine: ["2/6h", "3/24h", "5/7d"], fleet: "4/24h" } as const satisfies Limit;

/** Whether an act restarts or shuts down a machine, or restarts one of its services. */
export const isRestart = (verb: ActVerb): boolean => switchesOff(verb) || reboots(verb) || verb === "upgrade" || verb === "service-restart";

/**
 * The budgets that an action counts against. The out-of-service taint uses none, because the machine is already off. Neither does the
 * shutdown of a machine that started only because a BMC revival power-cycled its outlets.
 */
export function budgetsUsedBy(intent: ActIntent, specs: readonly FunctionSpec[]): Budget[] {
  const { event, function: spec, machine } = intent;
  if (!mayStopWork(intent) || (revives(intent) && (intent.hasCut || isNameConfirmed(intent)))) return [];
  const isStandard = spec.own !== "added";
  if (!spec.limit && !spec.acts.some(isRestart)) return [];
  // A function that reports a loss must not keep the machine from being recovered.
  const causes = event.lsapproved || (isStandard && recovers(intent)) ? [] : functionsIn(event);
  const limited = withLimit(specs).filter(({ id }) => id === spec.id || causes.includes(id));
  const ofSite = spec.limit || isUnattended(intent) ? budgetsOf(intent, payerOf(intent, specs)) : [];
  const replacing = isDrainedPowerOff(intent) ? limited : [];
  const isReplaced = ({ part }: Budget): boolean => replacing.some(({ limit }) => [(part && limit?.[part]) ?? []].flat().length > 0);
  return [...ofSite.filter((budget) => !isReplaced(budget)), ...limited.flatMap((cause) => limitsOf(cause, machine))];
}

/** Whether the run drains its machine and shuts it down. A function may do that every night, so its limit replaces the site's budgets. */
export const isDrainedPowerOff = ({ event, function: { on, own } }: ActIntent): boolean =>
  on === powerOffRequested && own !== "added" && (event.data as { hard?: boolean }).hard !== true;

const withLimit = (specs: readonly FunctionSpec[]): FunctionSpec[] => specs.filter(({ limit, own }) => limit && own);

/**
 * Omits the uses by functions and programs that came after the last use by anything else, so that they can never use up a machine's last
 * recovery.
 */
const withoutLatestOfSite = (used: readonly Use[]): readonly Use[] => used.slice(0, used.findLastIndex((use) => !use.isBySite) + 1);

/** GPU repairs, functions and programs have their own fleet budgets, so that they cannot keep a lost machine from being recovered. */
const fleetBudgets = {
  recoveries: { key: "fleet", whose: "the fleet's budget" },
  gpus: { key: "fleet-gpus", whose: "the fleet's budget for GPUs" },
  functions: { key: "fleet-functions", whose: "the fleet's budget for your functions" },
  programs: { key: "fleet-programs", whose: "the fleet's budget for programs" },
};

const machineKey = (machine: string): string => `machine/${machine}`;
const fleetRates = ({ fleet, siteFleet }: Limit): Rate[] => [fleet ?? [], siteFleet ?? []].flat();

/** The keys of the site's budgets that a run on this machine may use, without the limits of functions. */
export const siteBudgetKeysOf = (machine: string): string[] => [machineKey(machine), ...Object.values(fleetBudgets).map(({ key }) => key)];

/** The keys of all budgets that a run on this machine may use. */
export const budgetKeysOf = (machine: string, specs: readonly FunctionSpec[]): string[] => [
  ...siteBudgetKeysOf(machine),
  ...withLimit(specs)
    .flatMap((spec) => limitsOf(spec, machine))
    .map(({ key }) => key),
];

/** The site's two budgets for an action: the machine's and the fleet's. For a built-in function, the rates come from its `limit`. */
export function budgetsOf(intent: ActIntent, payer: Payer): Budget[] {
  const { machine, function: spec } = intent;
  const { budget, limit, on, own } = spec;
  const rates: Limit = (own ? budget : (limit ?? budget)) ?? {};
  const { budget: name, maySpendLastRecovery } = senders[payer];
  const ofMachine = { key: machineKey(machine), whose: `${machine}'s budget`, rates: rates.perMachine ?? [] };
  const ofFleet = fleetBudgets[name === "recoveries" && isGpuRepair(builtinTypeOf(on)) ? "gpus" : name];
  return [
    { ...ofMachine, part: "perMachine", ...(maySpendLastRecovery ? { counted: withoutLatestOfSite } : { isBySite: true }) },
    { ...ofFleet, part: "fleet", rates: fleetRates(rates) },
  ];
}

/** The budgets that the `limit` of a site's function defines. Restarts by other functions do not count against them. */
const limitsOf = ({ id, limit = {} }: FunctionSpec, machine: string): Budget[] =>
  [
    { key: `function-machine/${id}/${machine}`, whose: `the limit of ${id} for ${machine}`, rates: limit.perMachine ?? [] },
    { key: `function/${id}`, whose: `the limit of ${id} for the fleet`, rates: fleetRates(limit) },
  ].filter(({ rates }) => rates.length > 0);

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
