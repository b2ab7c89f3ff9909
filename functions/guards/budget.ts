import {
  type ActIntent,
  builtinTypeOf,
  cutsPower,
  type Entry,
  type FunctionSpec,
  functionsIn,
  lastAct,
  orderInstead,
  type Reservations,
  type Runs,
  type Use,
  upgradeRequested,
} from "#events";
import { isPreflight } from "../shared/rules/acts.ts";
import {
  type Budget,
  budgetKeysOf,
  budgetsUsedBy,
  freeAgain,
  isDrainedPowerOff,
  isRestart,
  siteBudgetKeysOf,
} from "../shared/rules/budget.ts";
import { type Answer, allow, type BuiltinGuard, held, wait } from "../shared/rules/verdict.ts";

/** A built-in run counts once. A site's function may restart its machine again and again in one run, so each restart counts. */
const useOf = ({ function: { own }, restarts = 0, run }: ActIntent): string =>
  own === "added" && restarts > 0 ? `${run}/${restarts}` : run;

/**
 * Whether the action only checks the budget, without reserving. A lost machine may come back after its cordon, so recoveries and repairs
 * reserve later. Other runs reserve at the cordon, because otherwise a request for every machine would drain them all and then restart only
 * a few.
 */
const onlyChecks = ({ function: { limit, own }, restarts = 0, verb }: ActIntent): boolean =>
  (verb === "cordon" && limit !== undefined && !own) || (restarts > 0 && own === "added" && !isRestart(verb));

/** A request with an unknown outcome counts even if a person has said that it did not happen, because it may still take effect. */
function mayHaveRestarted(entries: readonly Entry[]): boolean {
  const unknown = new Set(entries.flatMap((entry) => (entry.is === "outcome" && entry.result === "cannot-tell" ? entry.step : [])));
  const wasUnknown = entries.some((entry) => entry.is === "intent" && isRestart(entry.verb) && unknown.has(entry.step));
  return wasUnknown || lastAct(entries, isRestart) !== undefined;
}

const isBuiltinUpgrade = ({ on, own }: FunctionSpec): boolean => on === upgradeRequested && !own;

/** Budgets stop restarts that repeat. A successful run of the built-in upgrade cannot repeat, because it refuses downgrades. */
function isSuccessfulUpgrade(entries: readonly Entry[], specs: readonly FunctionSpec[]): boolean {
  const [started] = entries;
  const finished = entries.at(-1);
  if (started?.is !== "started" || finished?.is !== "finished" || finished.status !== "ok") return false;
  return specs.some((spec) => spec.id === started.function && isBuiltinUpgrade(spec));
}

const freeAgainOf = ({ counted, rates }: Budget, used: readonly Use[], now: number) => freeAgain(rates, counted?.(used) ?? used, now);

/**
 * A function with a `limit` waits until the budget is available. Any other request is refused, because it would be out of date hours later.
 */
const holdBack = (intent: ActIntent, reason: string): Answer => (intent.function.limit ? wait(reason) : held(intent, reason));

/** Names the option that would replace this budget, if there is one. */
function limitHint(intent: ActIntent, { part }: Budget, specs: readonly FunctionSpec[]): string {
  const requester = functionsIn(intent.event).findLast((id) => specs.some((spec) => spec.id === id && spec.own === "added"));
  if (part === undefined || requester === undefined || !isDrainedPowerOff(intent)) return "";
  return `. To allow more power-offs, give the function ${requester} its own limit, such as limit: { perMachine: ["2/24h"], fleet: "20/24h" }`;
}

/**
 * Limits restarts that no operator requested: recoveries, repairs, and restarts by programs and your own functions. When a budget is used
 * up, a recovery or repair waits before its first action, and a request is refused. Both show the command that overrides the limit. A run
 * reserves its share of the budget before it powers the machine off, and keeps it unless the run is a successful Talos upgrade. Your
 * functions and programs each have their own budget for the fleet, and never use up a machine's last recovery.
 */
export function budgetGuard(options: {
  reservations: Reservations;
  now: () => number;
  specs?: readonly FunctionSpec[];
  runs?: Runs;
}): BuiltinGuard {
  const { reservations, now, runs, specs = [] } = options;
  const budgetsFor = (intent: ActIntent): Budget[] => budgetsUsedBy(intent, specs);
  const usesBudget = (intent: ActIntent): boolean => budgetsFor(intent).length > 0;
  const preview = async (intent: ActIntent): Promise<Answer> => {
    if (!usesBudget(intent)) return allow("it uses no budget");
    return (await spent(intent)) ?? allow("within budget");
  };
  /** For an upgrade: another upgrade among these uses that is still open, and so may return its share. */
  const openUpgradeIn = async (used: readonly Use[], { function: spec }: ActIntent): Promise<string | undefined> => {
    if (!isBuiltinUpgrade(spec)) return undefined;
    for (const { run } of used) if ((await runs?.unfinished(run))?.function === spec.id) return run;
    return undefined;
  };
  /** Holds the action back because of the used-up budget that becomes available last; `undefined` if no budget is used up. */
  const spent = async (intent: ActIntent): Promise<Answer | undefined> => {
    const all = budgetsFor(intent);
    const used = await Promise.all(all.map(({ key }) => reservations.uses(key)));
    if (used.every((uses) => uses.length === 0)) return undefined;
    const found = all.flatMap((budget, index) => {
      const free = freeAgainOf(budget, used[index]?.filter((use) => use.run !== useOf(intent)) ?? [], now());
      return free ? [{ free, budget }] : [];
    });
    const [last] = found.toSorted((a, b) => b.free.at - a.free.at);
    if (!last) return undefined;
    const { budget, free } = last;
    const behind = budget.part && (await openUpgradeIn(free.by, intent));
    if (behind) return { ...wait(`${budget.whose} is reserved by upgrades that have not finished`), behind };
    const by = free.by.map((use) => use.run.slice(0, 12)).join(", ");
    // A machine listing judges machines that have not failed, so it offers no command.
    const sooner = isPreflight(intent) ? "" : `. To do it now: ${orderInstead(builtinTypeOf(intent.function.on), intent.machine)}`;
    const again = `available again at ${new Date(free.at).toISOString()}`;
    return holdBack(
      intent,
      `${budget.whose} is used up (${free.rate}, by runs ${by}); ${again}${limitHint(intent, budget, specs)}${sooner}`,
    );
  };
  const giveBack = async (machine: string, use: string): Promise<void> => {
    for (const key of budgetKeysOf(machine, specs)) await reservations.giveBack(key, use);
  };
  return {
    name: "budget",
    reserves: true,
    concerns: usesBudget,
    preview,
    async has(intent) {
      const [budget] = budgetsFor(intent);
      // An act that reserves nothing must not give back what an earlier act has used.
      return !budget || (await reservations.uses(budget.key)).some((use) => use.run === useOf(intent));
    },
    giveBack: (intent) => giveBack(intent.machine, useOf(intent)),
    async ended({ machine, run }, entries) {
      // Release the reservation if the run restarted nothing: the machine came back first, or the power-off was refused.
      if (!mayHaveRestarted(entries)) return await giveBack(machine, run);
      if (isSuccessfulUpgrade(entries, specs)) for (const key of siteBudgetKeysOf(machine)) await reservations.giveBack(key, run);
    },
    async check(intent) {
      // Only an actual power cut uses up the budget. A machine that comes back before that, or is already off, uses up nothing.
      if (cutsPower(intent.verb) && intent.observed.is === "done") return allow("it is already off, so it uses no budget");
      if (!usesBudget(intent) || onlyChecks(intent)) return preview(intent);
      const use = useOf(intent);
      const reserved: string[] = [];
      for (const budget of budgetsFor(intent)) {
        const { key, whose } = budget;
        const hasRoom = (used: readonly Use[]) => freeAgainOf(budget, used, now()) === undefined;
        // A drain or a busy BMC can delay the restart for hours, so an earlier reservation counts from now.
        const isCurrent = !isRestart(intent.verb) || intent.hasCut || (await reservations.renew(key, use, now(), hasRoom));
        if (isCurrent && (await reservations.reserve(key, use, now(), hasRoom, undefined, budget.isBySite))) reserved.push(key);
        else {
          if (isCurrent) for (const earlier of reserved) await reservations.giveBack(earlier, use);
          return (await spent(intent)) ?? wait(`${whose} was used up a moment ago`);
        }
      }
      return allow("within budget");
    },
  };
}
