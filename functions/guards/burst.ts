import {
  type ActIntent,
  builtinTypeOf,
  type Clock,
  cutsPower,
  type EventStore,
  type Incident,
  isRepair,
  lastAct,
  type Reservations,
  type Runs,
  readJournal,
  switchesOn,
  type Use,
} from "#events";
import { incidentOf, isAutomatic, isOrderedRecovery, mayStopWork } from "../shared/rules/acts.ts";
import { cephBlocklistStep, coldStartWait, hostWait, powerOnQuestion } from "../shared/rules/journals.ts";
import { type Answer, allow, type BuiltinGuard, wait } from "../shared/rules/verdict.ts";

/** The reservation key that records which recovery runs have begun. */
const begun = "recoveries";
/** How long before its incident a recovery may begin. An operator may request it before the failure is detected, and clocks differ. */
const beforeMs = 3_600_000;

/** How the recovery of another machine of the same burst went. */
type RecoveryOutcome = { readonly lostTogether: boolean } & (
  | { readonly is: "proven" }
  | { readonly is: "under-way" | "failed"; readonly why: string; readonly behind?: string }
);

/**
 * When several machines fail within minutes, one is recovered first and the others wait, because the same cause may keep them all down. If
 * the first does not come back, the others wait for `recover`. A requested recovery does not wait.
 */
export function burstGuard(options: {
  incident: (machine: string) => Promise<Incident | undefined>;
  /**
   * A machine that cannot be forced off waits for an operator, and does not show whether a power cycle helps. So its recovery neither waits
   * nor holds others back.
   */
  cannotBeCut: (machine: string) => boolean;
  /** The VMs of a dead host are only fenced, so none of them has to show first that a power cycle helps. */
  hasSilentHost?: (machine: string) => Promise<boolean>;
  reservations: Reservations;
  runs: Runs;
  store: EventStore;
  clock: Clock;
  /** Machines that are lost within this time of each other belong to one burst. */
  windowMs: number;
}): BuiltinGuard {
  const { clock, incident, reservations, runs, store, windowMs } = options;

  const isNear = (one: number, other: number) => Math.abs(one - other) <= windowMs;

  const recoveryOf = async (
    { machine: key, run }: Use,
    machine: string,
    lostAt: number,
    startedAt: number,
  ): Promise<RecoveryOutcome | undefined> => {
    // Earlier versions did not store the machine.
    const name = key ?? (await runs.get(run))?.key;
    const other = name === undefined || name === machine ? undefined : await incident(name);
    if (!other) return undefined;
    const summary = await runs.get(run, name);
    const lostTogether = isNear(other.openedAt, lostAt);
    // A machine may have failed long ago, come back without its Node, and failed again with the others. It then still has the old incident,
    // but its recovery starts at the same time as theirs.
    if (!summary || !(lostTogether || isNear(Date.parse(summary.startedAt), startedAt))) return undefined;
    const about = `${summary.key}, which failed at the same time,`;
    // While a person works on that machine, it does not show whether the others can come back.
    if (summary.status !== "finished" && summary.guard === "hold") return undefined;
    // Neither does a machine that was found off, and stays off until an operator approves the power-on.
    if (summary.status === "asking" && summary.step === powerOnQuestion) return undefined;
    // Nor does a machine whose BMC has not taken the power-off.
    if (summary.stalled !== undefined && !summary.switched) return undefined;
    // Nor does one that stays off until a cold start, or until its host is back.
    if (summary.status === "waiting" && (summary.step === coldStartWait || summary.step === hostWait)) return undefined;
    if (summary.status === "waiting" && summary.step?.endsWith(cephBlocklistStep)) return { lostTogether, is: "proven" };
    if (summary.status !== "finished")
      return { lostTogether, is: "under-way", why: `${about} is being recovered first (run ${run})`, behind: run };
    const { entries } = await readJournal(store, summary.subject);
    const start = entries[0];
    const end = entries.at(-1);
    // That run belongs to an earlier loss of the machine.
    const loss = start?.is === "started" ? incidentOf(start.event) : undefined;
    if (loss !== undefined && loss !== other.id) return undefined;
    if (end?.is !== "finished") return undefined;
    // A machine that came back by itself does not show whether a power cycle helps the others. Nor does one that came back long before.
    const isRecent = end.at > startedAt - windowMs;
    if (end.status === "ok" && isRecent && lastAct(entries, (verb) => cutsPower(verb) || switchesOn(verb)))
      return { lostTogether, is: "proven" };
    if (end.status !== "failed" || other.state !== "open") return undefined;
    return { lostTogether, is: "failed", why: `${about} did not come back (run ${run})` };
  };

  /** Answers `wait` until the first machine of the burst is back. `known` are the runs that this answer is based on. */
  const judge = async ({ machine, run }: ActIntent): Promise<{ readonly answer: Answer; readonly known: ReadonlySet<string> }> => {
    const uses = await reservations.uses(begun);
    const known = new Set(uses.map((use) => use.run));
    if (known.has(run)) return { answer: allow("this recovery has already started"), known };
    // Without an open incident, this is a prediction for a machine that would fail now, so the time of an old incident must not be used.
    const own = await incident(machine);
    const lostAt = own?.state === "open" ? own.openedAt : clock.now();
    // A recovery that began long before this loss belongs to another burst. A later one counts, however long ago it failed.
    const recent = uses.filter(({ at }) => at > lostAt - windowMs - beforeMs);
    if (recent.length === 0) return { answer: allow("no other machine is being recovered"), known };
    const startedAt = Date.parse((await runs.get(run, machine))?.startedAt ?? new Date(clock.now()).toISOString());
    const all = (await Promise.all(recent.map((use) => recoveryOf(use, machine, lostAt, startedAt)))).filter((one) => one !== undefined);
    // After a freeze, unrelated recoveries start together. Their success says nothing about this machine, so prefer the recoveries of
    // machines that failed together with it.
    const together = all.filter(({ lostTogether }) => lostTogether);
    const others = together.length > 0 ? together : all;
    const first = others.find(({ is }) => is === "under-way") ?? others[0];
    if (first === undefined || first.is === "proven" || others.some(({ is }) => is === "proven"))
      return { answer: allow("no other machine has to come back first"), known };
    return { answer: wait(`${first.why}. To recover ${machine} anyway: lightsout recover ${machine}`, first.behind), known };
  };

  const begins = (intent: ActIntent) =>
    isAutomatic(intent) && !isRepair(builtinTypeOf(intent.function.on)) && mayStopWork(intent) && !options.cannotBeCut(intent.machine);
  return {
    name: "burst",
    reserves: true,
    concerns: begins,
    preview: async (intent) => (begins(intent) ? (await judge(intent)).answer : allow("this action does not start a recovery")),
    giveBack: ({ run }) => reservations.giveBack(begun, run),
    async check(intent) {
      if (isOrderedRecovery(intent) && !options.cannotBeCut(intent.machine)) {
        await reservations.reserve(begun, intent.run, clock.now(), () => true, intent.machine);
      }
      if (!begins(intent)) return allow("this action does not start a recovery");
      const cuts = cutsPower(intent.verb) && intent.observed.is !== "done";
      if (!cuts && (await options.hasSilentHost?.(intent.machine))) return allow("its host has failed, and this action cuts no power");
      const { answer, known } = await judge(intent);
      if (answer.says !== "allow") return answer;
      // If two recoveries begin at the same moment, only one may be the first.
      const isFirst = (used: readonly Use[]) => used.every(({ run }) => known.has(run));
      const alone = await reservations.reserve(begun, intent.run, clock.now(), isFirst, intent.machine);
      return alone ? answer : wait("another recovery is starting at the same moment");
    },
  };
}
