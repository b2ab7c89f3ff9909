import type { Inventory } from "#adapters/inventory/port.ts";
import {
  builtinTypeOf,
  controlPlaneLost,
  type Entry,
  type EventStore,
  type FunctionSpec,
  type Guard,
  type Incident,
  isRecovery,
  type Ledger,
  lastAct,
  maxClockSkewMs,
  milliseconds,
  outcomeOf,
  outcomeOfRun,
  type RunSummary,
  type Runs,
  readJournal,
  switchesOff,
  switchesOn,
} from "#events";
import { bootTimeout } from "../shared/probes/lost.ts";
import { incidentOf, isOrderedRecovery, recovers } from "../shared/rules/acts.ts";
import { bootIdIn } from "../shared/rules/journals.ts";
import { type Attempt, isOwnPowerCycle } from "../shared/rules/repair.ts";
import { traitsOf } from "../shared/rules/traits.ts";
import { allow, ask, type BuiltinGuard, wait } from "../shared/rules/verdict.ts";

/**
 * Allows one power cycle per failure; a second one needs approval. Requesting a recovery is such an approval, but the machine first gets
 * time to boot. Power cycles by a repair count too, until the machine has been healthy for a while, as do those after a hung reboot in an
 * upgrade or configuration change, and those while etcd had no quorum. So does a power-on from which the machine has not come back.
 */
export function againGuard(options: {
  incident: (machine: string) => Promise<Incident | undefined>;
  ledger: Pick<Ledger, "of">;
  /** The repair attempts for the machine's current fault. */
  repairs?: (machine: string) => Promise<readonly Attempt[]>;
  functions: readonly FunctionSpec[];
  runs: Runs;
  store: EventStore;
  inventory: Inventory;
  now: () => number;
  restartedWithin?: Guard["restartedWithin"];
}): BuiltinGuard {
  const cyclesOn = (type: string): boolean =>
    type === controlPlaneLost.type ||
    options.functions.some((spec) => builtinTypeOf(spec.on) === type && traitsOf(spec).cyclesIfRebootHangs);
  const isUnfinishedChange = (run: RunSummary): boolean => cyclesOn(builtinTypeOf(run.event)) && outcomeOfRun(run)?.status !== "ok";
  /** The power-on run that timed out, as long as its machine is not back. The incident may have been opened only after that run. */
  const failedStarts = async (machine: string): Promise<readonly RunSummary[]> => {
    const { event, partly, since = "", want } = await options.ledger.of(machine);
    if (want !== "on" || partly === undefined) return [];
    const recent = await options.runs.since(Date.parse(since) - maxClockSkewMs, machine);
    return recent.filter((run) => run.event.id === event && outcomeOfRun(run)?.code === "not-booted");
  };
  const maySwitch = (run: RunSummary): boolean =>
    options.functions.find(({ id }) => id === run.function)?.acts.some((verb) => switchesOff(verb) || switchesOn(verb)) ?? true;
  /** The runs that have switched the machine's power since the incident was opened. */
  const runsDuring = async ({ machine, openedAt, openedPosition }: Incident): Promise<readonly RunSummary[]> => {
    const found: RunSummary[] = [];
    for await (const run of options.runs.newest(machine)) {
      if (!maySwitch(run)) continue;
      const { entries } = await readJournal(options.store, run.subject);
      const act = lastSwitch(entries);
      if (!act) continue;
      const outcome = outcomeOf(entries, act);
      const isDuring = outcome && openedPosition !== undefined ? outcome.position >= openedPosition : (outcome ?? act).at >= openedAt;
      if (isDuring) found.push(run);
      // One run has the machine at a time, so all older runs switched it even earlier.
      else if (run.status === "finished") break;
    }
    return found;
  };
  return {
    name: "again",
    // An earlier power cycle cannot be undone. If the machine returns, `overtakenBy` ends the approval request.
    withdrawsQuestions: false,
    concerns: recovers,
    ...(options.restartedWithin && { restartedWithin: options.restartedWithin }),
    async check(intent) {
      const { machine, run, event } = intent;
      if (!recovers(intent) || !(intent.verb === "cordon" || switchesOff(intent.verb)))
        return allow("this action does not start a recovery");
      const latest = await options.incident(machine);
      const open = latest?.state === "open" ? latest : undefined;
      const ids = [incidentOf(event), open?.id].filter((id) => id !== undefined);
      if (ids.length === 0) return allow("it has no open incident");
      const since = ids.length === 1 && latest !== undefined && ids[0] === latest.id ? latest.openedAt - maxClockSkewMs : 0;
      const recoveries = (await options.runs.since(since, machine)).filter((other) => isRecovery(builtinTypeOf(other.event)));
      const during = open ? await runsDuring(open) : [];
      const others = [...during, ...recoveries].filter((other) => other.run !== run);
      const cuts = (await options.repairs?.(machine))?.filter(isOwnPowerCycle) ?? [];
      const repairs = (await Promise.all(cuts.map((cut) => options.runs.get(cut.run, machine)))).filter((other) => other !== undefined);
      // No incident is opened while an upgrade or a configuration change claims the machine, so search the older runs too.
      const changes = open?.bootID === undefined ? [] : (await options.runs.since(0, machine)).filter(isUnfinishedChange);
      const starts = await failedStarts(machine);
      const earlier = [...repairs, ...starts];
      for (const other of [...others, ...earlier, ...changes]) {
        const { entries } = await readJournal(options.store, other.subject);
        const at = switchedAt(entries);
        const hasHung = changes.includes(other) && bootEndedByCut(entries) === open?.bootID;
        if (at === undefined || !(earlier.includes(other) || hasHung || workedOn(entries, ids) || during.includes(other))) continue;
        if (isOrderedRecovery(intent)) {
          // Wait while the machine may still be booting. After that, a recovery that an operator requested after the earlier power change
          // counts as approval.
          const until = at + milliseconds(bootTimeout(machine, options));
          if (options.now() < until)
            return wait(
              `run ${other.run} changed its power state, so it has until ${new Date(until).toISOString()} to come back`,
              other.run,
            );
          if (Date.parse((await options.runs.get(run, machine))?.startedAt ?? "") > at) continue;
        }
        const when = new Date(at).toISOString();
        if (starts.includes(other) && !lastAct(entries, switchesOff))
          return ask(`Run ${other.run} powered it on at ${when}, and it has not come back. Power-cycle it?`);
        return switchesOff(lastSwitch(entries)?.verb ?? "power-on")
          ? ask(`Run ${other.run} powered it off for this incident at ${when}, and ended before powering it back on. Power it on?`)
          : ask(`Run ${other.run} already power-cycled it for this incident at ${when}. Power-cycle it again?`);
      }
      return allow("not power-cycled for this incident yet");
    },
  };
}

/** The id of the boot that the run ended by powering the machine off; `null` if the run has not powered it off. */
function bootEndedByCut(entries: readonly Entry[]): string | null {
  const cut = entries.findIndex((entry) => entry.is === "intent" && switchesOff(entry.verb));
  return cut < 0 ? null : bootIdIn(entries.slice(0, cut));
}

function workedOn(entries: readonly Entry[], incidents: readonly string[]): boolean {
  return entries.some((entry) => entry.is === "started" && incidents.includes(incidentOf(entry.event) ?? ""));
}

const lastSwitch = (entries: readonly Entry[]) => lastAct(entries, (verb) => switchesOff(verb) || switchesOn(verb));

/** When the run last switched the power of its machine, or may have: an act without an outcome, or with an unknown outcome, counts too. */
function switchedAt(entries: readonly Entry[]): number | undefined {
  const act = lastSwitch(entries);
  return act && (outcomeOf(entries, act) ?? act).at;
}
