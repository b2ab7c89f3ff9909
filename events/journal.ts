import { randomUUID } from "node:crypto";
import type { Clock } from "./clock.ts";
import { type CloudEvent, stableId } from "./define-event.ts";
import { explain, LightsoutError, TerminalError } from "./errors.ts";
import type { Json } from "./json.ts";
import type { ActVerb } from "./runtime/permit.ts";
import { type EventStore, encodeToken } from "./store.ts";

/** The id of the run that a function starts for an event. */
export const runIdOf = (site: string, functionId: string, source: string, id: string): string => stableId(site, functionId, source, id);

const runSource = (site: string) => `lightsout/${site}/run/`;
/** The source of the events that a run emits. */
export const sourceOfRun = (site: string, run: string): string => `${runSource(site)}${run}`;
/** The run that emitted an event with this source; `undefined` if no run did. */
export const runOfSource = (site: string, source: string): string | undefined =>
  source.startsWith(runSource(site)) ? source.slice(runSource(site).length) : undefined;

/** The format version of the journal entries that this code writes. A worker does not take runs whose journal has a newer format. */
export const journalFormat = 1;

/** A mark that a run has set on a machine or its Node and must remove. */
export interface Obligation {
  /**
   * `pending-upgrade`: another system is installed beside the running one, and starts at the next boot. `half-installed`: the system that
   * the machine ran is gone or about to go, and the new one is not installed yet.
   */
  readonly kind: "cordon" | "out-of-service-taint" | "boot-override" | "arm" | "half-installed" | "pending-upgrade";
  readonly machine: string;
  /** The command with which a person removes the mark. */
  readonly undo: string;
  /** The run that set the mark, if another run has inherited it since. The mark on the machine names the run that set it. */
  readonly run?: string;
}

export type ActResult = "done" | "already" | "not-done" | "cannot-tell";
export type RunStatus = "ok" | "failed" | "refused" | "observed" | "denied" | "cancelled" | "superseded";
export type Word = "happened" | "did-not-happen" | "abandon";

/** One guard's answer. `wait` holds the act back, `ask` needs a person, `observe` only reports what would be done. */
export interface Verdict {
  readonly guard: string;
  readonly says: "allow" | "wait" | "ask" | "refuse" | "observe";
  readonly reason: string;
  /** With `refuse`: leave the machine alone until a person releases it. */
  readonly quarantine?: boolean;
  /** With `ask`: each thing that an approval covers; default the reason. The question is skipped if all of them are already approved. */
  readonly about?: readonly string[];
  /** With `wait`: the run that must end first. */
  readonly behind?: string;
}

/** The content of a journal entry. Steps are identified by name. */
export type Fact =
  | { readonly is: "started"; readonly function: string; readonly key: string; readonly event: CloudEvent; readonly position: number }
  | { readonly is: "fenced"; readonly victim: string }
  /** The run's worker is stopping. Another worker may take the run immediately, without waiting until the lease expires. */
  | { readonly is: "released" }
  | {
      readonly is: "inherited";
      readonly from: string;
      readonly obligations: readonly Obligation[];
    }
  | { readonly is: "done"; readonly step: string; readonly result?: Json; readonly position?: number }
  | {
      readonly is: "failed";
      readonly step: string;
      readonly attempt: number;
      readonly error: string;
      /** The code of a refusal that the handler has caught. The step is not tried again. */
      readonly refused?: string;
    }
  | {
      readonly is: "waiting";
      readonly step: string;
      readonly reason: string;
      readonly until?: number;
      /** Milliseconds that were left of the wait when its countdown was paused. */
      readonly left?: number;
      readonly paused?: boolean;
    }
  | { readonly is: "obliged"; readonly obligation: Obligation }
  | { readonly is: "cleared"; readonly kind: Obligation["kind"] }
  | {
      readonly is: "intent";
      readonly step: string;
      readonly attempt: number;
      readonly machine: string;
      readonly verb: ActVerb;
      readonly settleMs: number;
      readonly before: string;
      readonly verdicts: readonly Verdict[];
    }
  | { readonly is: "resumed"; readonly step: string; readonly attempt: number }
  | {
      readonly is: "outcome";
      readonly step: string;
      readonly attempt: number;
      readonly result: ActResult;
      readonly seen: string;
      readonly position: number;
      /** Set if this does not count as an attempt: nothing was sent for a reason outside the machine, or a person said so. */
      readonly sent?: false;
    }
  | { readonly is: "judged"; readonly step: string; readonly verdicts: readonly Verdict[] }
  | {
      readonly is: "asked";
      readonly step: string;
      readonly nonce: string;
      readonly digest: string;
      readonly ask: string;
      readonly plan: Json;
      readonly from: string;
      /** The person whose approval does not count: the one who ordered the run, if somebody else must approve. */
      readonly except?: string;
      readonly until: number;
      readonly position: number;
    }
  | {
      readonly is: "decided";
      readonly step: string;
      readonly digest: string;
      readonly approved: boolean;
      readonly who: string;
      /** The entry point that received the decision, and its host. */
      readonly door?: string;
      readonly note?: string;
    }
  | {
      readonly is: "parked";
      readonly step: string;
      readonly reason: string;
      readonly undo: readonly string[];
      readonly position: number;
    }
  | { readonly is: "word"; readonly step: string; readonly word: Word; readonly who: string; readonly door?: string }
  /** `position` is the event position at that time; only recoveries record it. */
  | { readonly is: "finished"; readonly status: RunStatus; readonly reason?: string; readonly position?: number };

/** A fact with its writer. If a response of the store was lost, `id` shows whether a stored entry is our own. */
export type Entry = Fact & { readonly v: number; readonly id: string; readonly by: string; readonly at: number };

/** Another worker owns the run now: stop, touch nothing, acknowledge nothing. */
export class RunLostError extends LightsoutError {
  override readonly name = "RunLostError";
  constructor(run: string) {
    super("LO_RUN_LOST", `run ${run} belongs to another worker now`);
  }
}

/** A run's journal, as the run's owner uses it. */
export interface Journal {
  readonly run: string;
  readonly subject: string;
  readonly entries: readonly Entry[];
  /** The sequence of the newest entry. */
  last(): number;
  /**
   * Appends an entry as the owner. `clean: false` means that the entry is stored, but its acknowledgement was lost or late, so nothing may
   * be sent to a device because of it. Throws `RunLostError` if another worker has written to the journal.
   */
  append(fact: Fact): Promise<{ readonly clean: boolean }>;
  /**
   * Whether no other worker has written to the journal since our last entry. Checked before writes to a device or the cluster that may be
   * delayed. Throws if the store does not answer.
   */
  stillOurs(): Promise<boolean>;
}

export const journalSubject = (functionId: string, run: string): string => `${encodeToken(functionId)}.${run}`;

export async function readJournal(store: EventStore, subject: string): Promise<{ entries: Entry[]; last: number }> {
  const records = await store.log.read("journal", subject);
  return { entries: records.map((record) => record.data as unknown as Entry), last: records.at(-1)?.seq ?? 0 };
}

/** These fields of an entry are truncated, so that no device, guard or error can make a record too long for the store. */
const texts = ["reason", "error", "seen", "before"];
const longestText = 2000;

function withShortTexts(fact: Fact): Fact {
  const short = (key: string, value: unknown) =>
    texts.includes(key) && typeof value === "string" && value.length > longestText ? `${value.slice(0, longestText)}…` : value;
  return Object.fromEntries(Object.entries(fact).map(([key, value]) => [key, short(key, value)])) as unknown as Fact;
}

/** Creates the owner's view of a journal that already has `entries`. `last` is the sequence of the newest entry. */
export function createJournal(options: {
  store: EventStore;
  clock: Clock;
  worker: string;
  run: string;
  subject: string;
  entries: Entry[];
  last: number;
  /** Aborted when this worker no longer owns the run. Appends then throw `RunLostError`. */
  signal: AbortSignal;
  /** Called when the store does not answer. True: give up, and let the next worker find out what happened. Default: never give up. */
  givesUp?: () => boolean;
}): Journal {
  const { store, clock, worker, run, subject, entries, signal } = options;
  let last = options.last;

  /** Whether our entry is in the journal. If so, advances `last` to it. */
  const isStored = async (entry: Entry): Promise<boolean> => {
    const tail = await store.log.read("journal", subject, { after: last });
    const mine = tail.findIndex((record) => (record.data as unknown as Entry).id === entry.id);
    if (mine === -1 && tail.length > 0) throw new RunLostError(run);
    if (mine === -1) return false;
    if (tail.length > mine + 1) throw new RunLostError(run);
    last = tail[mine]?.seq ?? last;
    return true;
  };

  return {
    run,
    subject,
    entries,
    last: () => last,
    stillOurs: async () => !signal.aborted && (await store.log.read("journal", subject, { after: last, limit: 1 })).length === 0,
    async append(fact) {
      const entry: Entry = { ...withShortTexts(fact), v: journalFormat, id: randomUUID(), by: worker, at: clock.now() };
      for (let attempt = 0; ; attempt += 1) {
        // Code that still runs after its run was lost or has ended must not write any more.
        if (signal.aborted || isFinished(entries)) throw new RunLostError(run);
        try {
          const answer =
            attempt > 0 && (await isStored(entry))
              ? undefined
              : await store.log.append("journal", subject, entry as unknown as Json, { expect: last });
          if (answer === undefined || (!answer.ok && (await isStored(entry)))) {
            entries.push(entry);
            return { clean: false };
          }
          if (!answer.ok) throw new RunLostError(run);
          last = answer.seq;
          entries.push(entry);
          return { clean: attempt === 0 && !answer.duplicate };
        } catch (error) {
          if (error instanceof RunLostError) throw error;
          // The store will never accept the entry. The run ends with this error, so that it does not hold its machine.
          if (error instanceof LightsoutError && error.code === "LO_STORE_TOO_BIG") {
            throw new TerminalError(
              `the result of ${"step" in fact ? `step "${fact.step}"` : "the run"} is too big to store: ${explain(error)}`,
            );
          }
          if (options.givesUp?.()) throw new RunLostError(run);
          await clock.sleep(Math.min(200 * 2 ** attempt, 5000), signal).catch(() => undefined);
        }
      }
    },
  };
}

type Intended = Extract<Entry, { is: "intent" }>;

/** Whether the run has ended. */
export const isFinished = (entries: readonly Entry[]): boolean => entries.at(-1)?.is === "finished";

/** The worker that owns the run: the writer of the newest entry that claims it. */
export const ownerOf = (entries: readonly Entry[]): string | undefined =>
  entries.findLast((entry) => entry.is === "started" || entry.is === "fenced")?.by;

/** Whether the owner has released the run and no worker has taken it since. */
export const isReleased = (entries: readonly Entry[]): boolean =>
  entries.findLast((entry) => entry.is === "started" || entry.is === "fenced" || entry.is === "released")?.is === "released";

/** The marks that the run inherited from earlier runs, each with the run that set it. */
const inheritedBy = (entries: readonly Entry[]): (Obligation & { readonly run: string })[] =>
  entries.flatMap((entry) => (entry.is === "inherited" ? entry.obligations.map((item) => ({ ...item, run: item.run ?? entry.from })) : []));

/** The earlier runs whose marks on the machine this run must remove. */
export const inheritedRuns = (entries: readonly Entry[]): string[] => [...new Set(inheritedBy(entries).map(({ run }) => run))];

/** The kinds of marks that the run inherited, including those that were removed since. */
export const inheritedMarks = (entries: readonly Entry[]): Obligation["kind"][] => inheritedBy(entries).map(({ kind }) => kind);

/** The marks that the run has set or inherited and not yet removed. An inherited mark names the run that set it. */
export function openObligations(entries: readonly Entry[]): Obligation[] {
  const open = new Map<string, Obligation>();
  for (const entry of entries) {
    if (entry.is === "obliged") open.set(entry.obligation.kind, entry.obligation);
    if (entry.is === "inherited") for (const item of inheritedBy([entry])) open.set(item.kind, item);
    if (entry.is === "cleared") open.delete(entry.kind);
  }
  return [...open.values()];
}

/** The last recorded outcome of an attempt; `undefined` if there is none yet. */
export const outcomeOf = (entries: readonly Entry[], { attempt, step }: Pick<Intended, "attempt" | "step">) =>
  entries.findLast(
    (entry): entry is Extract<Entry, { is: "outcome" }> => entry.is === "outcome" && entry.step === step && entry.attempt === attempt,
  );

/** The run's last act of a kind that happened or may have happened. An act with the outcome `not-done` does not count. */
export const lastAct = (entries: readonly Entry[], isOfKind: (verb: ActVerb) => boolean): Intended | undefined =>
  entries.findLast(
    (entry): entry is Intended => entry.is === "intent" && isOfKind(entry.verb) && outcomeOf(entries, entry)?.result !== "not-done",
  );

/** Whether the run has performed an act, or may have. With `verb`, only that kind of act counts. */
export const hasActed = (entries: readonly Entry[], verb?: ActVerb): boolean =>
  lastAct(entries, (one) => verb === undefined || one === verb) !== undefined;

/** The entry about which the run waits for a person, if there is one: its newest question, or a parked act. */
export function waitsFor(entries: readonly Entry[]): Extract<Entry, { is: "asked" | "parked" }> | undefined {
  const last = entries.findLast((entry) => ["asked", "decided", "parked", "word", "finished"].includes(entry.is));
  return last?.is === "asked" || last?.is === "parked" ? last : undefined;
}

/** The newest intent without a clear outcome: nobody knows yet whether the act happened. */
export function unresolvedIntent(entries: readonly Entry[]): Extract<Fact, { is: "intent" }> | undefined {
  const open = new Map<string, Extract<Fact, { is: "intent" }>>();
  for (const entry of entries) {
    if (entry.is === "intent") open.set(entry.step, entry);
    if (entry.is === "outcome" && entry.result !== "cannot-tell") open.delete(entry.step);
  }
  return [...open.values()].at(-1);
}

/** Acts during which a machine keeps running as it is. */
const nonDisruptive: readonly ActVerb[] = ["cordon", "approve-serving", "settle-node", "apply-config"];

/** When the run's last disruptive act was over, one that stopped the machine or changed its system; `undefined` if there was none. */
export function tookAway(entries: readonly Entry[]): { readonly until: number } | undefined {
  const act = lastAct(entries, (verb) => !nonDisruptive.includes(verb));
  return act && { until: outcomeOf(entries, act)?.at ?? Number.POSITIVE_INFINITY };
}

/** The event position from which a wait counts: the trigger, the last act or the last match, whichever is latest. */
export function waitPosition(entries: readonly Entry[]): number {
  return entries.reduce((latest, entry) => {
    const here = entry.is === "started" || entry.is === "outcome" || entry.is === "done" ? (entry.position ?? 0) : 0;
    return Math.max(latest, here);
  }, 0);
}
