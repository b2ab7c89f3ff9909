// A restart that did not help is repeated only with a person's approval.
import { eventSubject } from "../../bus/bus.ts";
import { functionsIn } from "../../bus/chain.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import { withValidApprovals } from "../../runs/interruptions.ts";
import { type Entry, journalSubject, runIdOf, type Verdict } from "../../runs/journal.ts";
import { countRestarts, hasActed, lastStart, outcomeOf } from "../../runs/journal-queries.ts";
import { type Answered, isAdded, nextAnswered, quietMs } from "../../runs/restarts.ts";
import type { LedgerEntry } from "../../state/ledger.ts";
import { dayMs, humanDuration } from "../../util/duration.ts";
import { DeniedError } from "../../util/errors.ts";
import type { RunContext, RunName, RuntimeContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import { decide, denialText, overtaken } from "./approve.ts";
import { reasonGone } from "./called-off.ts";
import { changedAt, originOf, type Started, type TracedRun } from "./reason.ts";
import { retryStore } from "./waits.ts";

const step = "repeat the restart";

/** A restart for an event that has kept coming since the function's last restart of the machine. */
export interface Repeat {
  readonly requester: FunctionSpec;
  readonly origin: Started;
  readonly answered: Answered;
}

/**
 * Returns the function that wants the run's restart, unless its author has already set how often it may restart, with a schedule or a
 * `limit`.
 */
async function watchedRequester(run: TracedRun): Promise<Omit<Repeat, "answered"> | undefined> {
  const { specs } = run.runtime;
  const [own] = run.journal.entries;
  const origin = await originOf(run);
  const requester = specs.find(({ id }) => id === origin?.function);
  if (own?.is !== "started" || !origin || !requester) return undefined;
  const causes = [...functionsIn(own.event), run.spec.id];
  const hasOwnPace = specs.some((one) => isAdded(one) && causes.includes(one.id) && (one.limit || one.on.schedule));
  return hasOwnPace ? undefined : { origin, requester };
}

function withAnswered(entry: LedgerEntry, id: string, next: Answered | undefined): LedgerEntry {
  if (next === entry.answered?.[id]) return entry;
  const { answered: { [id]: _, ...others } = {}, ...rest } = entry;
  const answered = next ? { ...others, [id]: next } : others;
  return Object.keys(answered).length > 0 ? { ...rest, answered } : rest;
}

/** Records that a finished run has restarted its machine for a site's function. Idempotent. */
export async function noteAnswered(
  runtime: Pick<RuntimeContext, "ledger" | "site" | "specs" | "store">,
  name: RunName,
  machine: string,
  entries: readonly Entry[],
): Promise<void> {
  const { ledger, site, specs } = runtime;
  const finished = entries.at(-1);
  const spec = specs.find(({ id }) => id === name.function);
  if (!spec || finished?.is !== "finished" || finished.code === "needless") return;
  const watched = await watchedRequester({ runtime, spec, journal: { entries } });
  const start = watched && countRestarts(entries) > 0 ? lastStart(entries) : undefined;
  const position = start && outcomeOf(entries, start)?.position;
  if (!watched || position === undefined) return;
  const { origin, requester } = watched;
  const run = runIdOf(site, origin.function, origin.event.source, origin.event.id);
  await ledger.change(machine, (now) => {
    const isKnown = (now.answered?.[requester.id]?.position ?? -1) >= position;
    return isKnown ? now : withAnswered(now, requester.id, { run, at: finished.at, position });
  });
}

/**
 * Adds to the `Answered` record the events that have arrived since its last update, and returns the record. Each event is read only once,
 * however many follow.
 */
async function catchUp(context: RunContext, requester: FunctionSpec, origin: Started, isAsking: boolean): Promise<Answered | undefined> {
  const { ledger, store } = context.runtime;
  const machine = context.name.key;
  const before = (await ledger.of(machine)).answered?.[requester.id];
  if (!before) return undefined;
  const after = before.last?.position ?? before.position;
  const events = await store.log.read("events", eventSubject(requester.on, origin.event.subject), { after });
  const { answered } = await ledger.change(machine, (now) => {
    const known = now.answered?.[requester.id];
    return known ? withAnswered(now, requester.id, nextAnswered(known, events, isAsking)) : now;
  });
  return answered?.[requester.id];
}

const decisionIn = (entries: readonly Entry[]) =>
  withValidApprovals(entries).findLast(
    (entry): entry is Extract<Entry, { is: "decided" }> => entry.is === "decided" && entry.step === step,
  );

const didNotHelp = ({ answered, requester }: Pick<Repeat, "answered" | "requester">, machine: string): string =>
  `The restart of ${machine} by ${requester.id} (run ${answered.run}) did not help: ${requester.on.type} was reported again`;

/**
 * Returns the repeated restart for which this run needs approval before its first action. Ends the run if another run has already asked, so
 * that one series of events causes only one approval request.
 */
export async function repeatOf(context: RunContext): Promise<Repeat | undefined> {
  const { journal, name, runtime, spec } = context;
  if (hasActed(journal.entries) || decisionIn(journal.entries)?.approved) return undefined;
  const watched = await retryStore(context, () => watchedRequester(context));
  if (!watched) return undefined;
  const { origin, requester } = watched;
  // A function that sends its event to itself repeats on purpose, like a scheduled function.
  if (functionsIn(origin.event).at(-1) === requester.id) return undefined;
  const isAsking = journal.entries.some((entry) => entry.is === "asked" && entry.step === step);
  const answered = await retryStore(context, () => catchUp(context, requester, origin, isAsking));
  // One run of a function may restart a machine several times on purpose.
  if (!answered?.last || answered.run === runIdOf(runtime.site, origin.function, origin.event.source, origin.event.id)) return undefined;
  const repeat = { requester, origin, answered };
  if (answered.asked?.run === name.run) return repeat;
  const state = await retryStore(context, () => stateOfQuestion(runtime, answered));
  if (state !== undefined) throw notAskedAgain(repeat, name.key, state);
  const asked = { run: name.run, function: spec.id };
  const mark = (now: LedgerEntry) => withAnswered(now, requester.id, { ...(now.answered?.[requester.id] ?? answered), asked });
  await retryStore(context, () => runtime.ledger.change(name.key, mark));
  return repeat;
}

/** Ends a run that would wait for its machine while the run that holds the machine is requesting approval for the same restart. */
export async function endIfAsking(context: RunContext, holder: { readonly run: string }, entries: readonly Entry[]): Promise<void> {
  const { journal, name, runtime } = context;
  if (hasActed(journal.entries) || decisionIn(entries)) return;
  const watched = await retryStore(context, () => watchedRequester(context));
  if (!watched) return;
  const { origin, requester } = watched;
  const { answered: all } = await retryStore(context, () => runtime.ledger.of(name.key));
  const answered = all?.[requester.id];
  if (answered?.asked?.run !== holder.run) return;
  await retryStore(context, () => catchUp(context, requester, origin, true));
  throw notAskedAgain({ answered, requester }, name.key, `Run ${holder.run} is waiting to repeat it`);
}

/**
 * Returns why an earlier run's approval request still rules out a new one, if it does. A declined request is not repeated, and a cancelled
 * one is repeated only after a day.
 */
async function stateOfQuestion({ clock, store }: RuntimeContext, { asked }: Answered): Promise<string | undefined> {
  const last = asked && ((await store.log.last("journal", journalSubject(asked.function, asked.run)))?.data as Entry | undefined);
  if (!asked || last?.is !== "finished") return undefined;
  const isDeclined = last.status === "denied" && last.code !== "unanswered";
  const isRecent = last.status === "cancelled" && clock.now() - last.at < dayMs;
  return isDeclined || isRecent ? `Another restart was not approved in run ${asked.run}` : undefined;
}

function notAskedAgain(repeat: Pick<Repeat, "answered" | "requester">, machine: string, state: string): RunEnd {
  const reason = `${didNotHelp(repeat, machine)}. ${state}. To restart it anyway: lightsout power cycle ${machine}`;
  return new RunEnd({ kind: "finish", status: "denied", reason, isSkipped: true });
}

/**
 * Reports that the last restart did not help, and requests approval for another. Returns if an operator approves.
 *
 * @param verdicts the guards' verdicts. The approval also covers the request of the guard `trust`, which would ask the same
 */
export async function askToRepeat(context: RunContext, repeat: Repeat, verdicts: readonly Verdict[]): Promise<undefined> {
  const { journal, name } = context;
  const { requester } = repeat;
  const hasStopped = reasonGone(`${requester.on.type} has not been reported for ${humanDuration(quietMs)}`);
  if (decisionIn(journal.entries)?.who === overtaken) throw new RunEnd(hasStopped);
  const trust = verdicts.find(({ guard, says }) => guard === "trust" && says === "ask");
  const because = didNotHelp(repeat, name.key);
  const answer = await decide(context, step, {
    ask: `${because}. Check the machine for a fault that a restart cannot fix. Restart it again?`,
    plan: { function: requester.id, machine: name.key, ...(trust && { settles: { trust: [...(trust.about ?? [trust.reason])] } }) },
    wipes: false,
    withinMs: dayMs,
    outlastsEvent: true,
    needless: () => isQuiet(context, repeat),
  });
  if (answer.who === overtaken) throw new RunEnd(hasStopped);
  if (!answer.approved) throw new DeniedError(`${because}. Another restart was not approved: ${denialText(answer)}`);
  return undefined;
}

/**
 * Whether the event has stopped arriving. Never true for an alert, which is sent only once while it fires, or after a change by the
 * function, which still needs its restart.
 */
async function isQuiet(context: RunContext, { origin, requester }: Repeat): Promise<boolean> {
  if (origin.event.lssince !== undefined || changedAt(context) !== undefined) return false;
  const answered = await catchUp(context, requester, origin, true);
  // No event could arrive while Lightsout was down, so the time counts from the last takeover.
  const listening = context.journal.entries.findLast(({ is }) => is === "asked" || is === "fenced");
  return context.runtime.clock.now() - Math.max(answered?.last?.at ?? 0, listening?.at ?? 0) >= quietMs;
}
