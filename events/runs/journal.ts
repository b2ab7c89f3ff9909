import { randomUUID } from "node:crypto";
import { type CloudEvent, stableId } from "../catalogue/define-event.ts";
import { type EventStore, encodeToken } from "../store/store.ts";
import { backoffMs } from "../util/backoff.ts";
import type { Clock } from "../util/clock.ts";
import { jsonText } from "../util/deep-json.ts";
import { explain, LightsoutError, TerminalError } from "../util/errors.ts";
import type { Json } from "../util/json.ts";
import { cut } from "../util/text/sanitize.ts";
import { type Uptime, uptimeOf } from "../util/uptime.ts";
import type { ActCode } from "./act-code.ts";
import type { ActVerb } from "./permit.ts";

/** The id of the run that a function starts for an event. */
export const runIdOf = (site: string, functionId: string, source: string, id: string): string => stableId(site, functionId, source, id);

const runSource = (site: string) => `lightsout/${site}/run/`;
/** The source of the events that a run emits. */
export const sourceOfRun = (site: string, run: string): string => `${runSource(site)}${run}`;

/** The source of the rollouts that Lightsout proposes, and that no person has ordered. */
export const proposalSource = (site: string): string => `lightsout/${site}/proposals`;
/** The run that emitted an event with this source; `undefined` if no run did. */
export const runOfSource = (site: string, source: string): string | undefined =>
  source.startsWith(runSource(site)) ? source.slice(runSource(site).length) : undefined;

/** The format version of the journal entries that this code writes. A worker does not take runs whose journal has a newer format. */
export const journalFormat = 2;

/** A mark that a run has set on a machine or its Node and must remove. */
export interface Obligation {
  /**
   * `pending-upgrade`: another system is installed beside the running one, and starts at the next boot. `half-installed`: the system that
   * the machine ran is gone or about to go, and the new one is not installed yet.
   */
  readonly kind:
    | "cordon"
    | "out-of-service-taint"
    | "boot-override"
    | "arm"
    | "half-installed"
    | "pending-upgrade"
    | "no-mains"
    | "no-gpu-pods";
  readonly machine: string;
  /** For `no-mains`: the outlets that were switched off, or may have been. */
  readonly outlets?: readonly string[];
  /** For `pending-upgrade`: the boot in which the system was installed. Absent before 0.5.0. */
  readonly bootId?: string;
  /** The command with which a person removes the mark. */
  readonly undo: string;
  /** The run that set the mark, if another run has inherited it since. The mark on the machine names the run that set it. */
  readonly run?: string;
}

export type ActResult = "done" | "already" | "not-done" | "cannot-tell";
export type RunStatus = "ok" | "failed" | "refused" | "observed" | "denied" | "cancelled" | "superseded";
/**
 * What tells an end apart from others with its status. `unanswered`: nobody answered its question in time. `needless`: its act was no longer
 * needed, or somebody else had done it. `unknown-gpu`: a repair gave up without knowing which card is faulty. `rolled-back`: the machine
 * runs its old version again. `not-booted`: the machine was started or restarted, and has not come up in time. `check-failed`: it
 * is up, but takes no pods or has failed one of its checks. `rejected`: the Kubernetes API rejected its cordon or label.
 * `not-cold`: the machine runs the new version, but the requested cold boot was not tested.
 */
export type OutcomeCode =
  | "unanswered"
  | "needless"
  | "unknown-gpu"
  | "rolled-back"
  | "not-booted"
  | "check-failed"
  | "rejected"
  | "not-cold";
/** Why a journal is not replayed: another revision of its function wrote it, or it comes from a backup. */
export type InterruptionCause = "revision" | "restored";
export type ResumeDecision = "happened" | "did-not-happen" | "abandon";

/** One guard's answer. `wait` holds the act back, `ask` needs a person, `observe` only reports what would be done. */
export interface Verdict {
  readonly guard: string;
  readonly says: "allow" | "wait" | "ask" | "refuse" | "observe";
  /** Tells the guard's reasons apart, for programs. */
  readonly code?: string;
  readonly reason: string;
  /** With `refuse`: leave the machine alone until a person releases it. */
  readonly quarantine?: boolean;
  /** With `ask`: each thing that an approval covers; default the reason. The question is skipped if all of them are already approved. */
  readonly about?: readonly string[];
  /** With `wait`: the run that must end first. */
  readonly behind?: string;
  /** The guard cannot decide, because the cluster's API does not answer. */
  readonly outage?: true;
}

/** Why a run's end points to a faulty function or program: its code failed, it is in a loop, or it requested too many restarts. */
export interface RunFault {
  readonly kind: "error" | "loop" | "budget";
  /** The functions that are responsible. */
  readonly functions: readonly string[];
  /** The name of the program that is responsible, if no function is. */
  readonly sender?: string;
}

/** A run failed because calls of `step.invoke` are nested too deeply. With `endless`, it kept retrying, and its callers end too. */
export type Nesting = "too-deep" | "endless";

/** Why a run did not call its function at once. */
export interface Blocked {
  readonly reason: string;
  /** The run waits until its function is resumed. Otherwise it is refused. */
  readonly waits?: true;
  /** The functions of the loop that it would have continued. */
  readonly loop?: readonly string[];
}

/** The content of a journal entry. Steps are identified by name. */
export type Fact =
  | {
      readonly is: "started";
      readonly function: string;
      /** The revision of the function; absent in format 1. */
      readonly revision?: number;
      readonly key: string;
      readonly event: CloudEvent;
      readonly position: number;
      readonly blocked?: Blocked;
    }
  /** The steps before this are not replayed, and an open question is withdrawn. `position` is the last event of a restored backup. */
  | { readonly is: "interrupted"; readonly cause: InterruptionCause; readonly reason: string; readonly position?: number }
  /** The function begins anew, at this event position. */
  | { readonly is: "restarted"; readonly revision: number; readonly position: number }
  /** `crashes` is set after a worker's death: at how many deaths in a row the run was executing, without progress in between. */
  | { readonly is: "fenced"; readonly victim: string; readonly crashes?: number }
  /** The run's worker is stopping. Another worker may take the run immediately, without waiting until the lease expires. */
  | { readonly is: "released" }
  | {
      readonly is: "inherited";
      readonly from: string;
      readonly obligations: readonly Obligation[];
      /** The runs from which `from` had inherited marks. */
      readonly before?: readonly string[];
    }
  /**
   * `timedOut`: what `step.until` waited for did not happen. `masked`: the result has placeholders instead of secrets. `effect`: a site's
   * function has made a `change` with `step.run` or sent an `event`, or the result is the `end` of a run that was called off.
   */
  | {
      readonly is: "done";
      readonly step: string;
      readonly result?: Json;
      readonly position?: number;
      /** For an act that was left undone: the last response or error of its device. */
      readonly seen?: string;
      readonly timedOut?: true;
      readonly masked?: true;
      readonly effect?: "change" | "event" | "end";
    }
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
      /** The guard that holds the run back. */
      readonly guard?: string;
      readonly until?: number;
      /** Milliseconds that were left of the wait when its countdown was paused. */
      readonly left?: number;
      readonly paused?: boolean;
      /** The run waits because the cluster's API does not answer. */
      readonly outage?: true;
      /** The type of the event that the run waits for. Like a paused wait, this is no working time. */
      readonly event?: string;
      /** The run sleeps, which is no working time either. Unlike a paused run, it gives its machine up to a recovery. */
      readonly untimed?: true;
      /** The run's sleeps outlast its timeout. These are its key, and the machines that it has worked on. */
      readonly overdue?: readonly string[];
      /** A recovery waits for a device that does not take its request. */
      readonly stalled?: true;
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
      /** For an act that only switches power: the part of `settleMs` in which the device may still carry it out. */
      readonly inFlightMs?: number;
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
      /** Read it with `codeOfAct`, because older journals lack it. */
      readonly code?: ActCode;
      readonly position: number;
      /** Set if this does not count as an attempt: nothing was sent, the device has refused it for now, or a person said so. */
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
      /** Whether an approval lets disks be wiped. */
      readonly wipes?: boolean;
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
      readonly unprompted?: true;
    }
  | {
      readonly is: "parked";
      readonly step: string;
      readonly reason: string;
      readonly undo: readonly string[];
      readonly position: number;
    }
  | { readonly is: "word"; readonly step: string; readonly word: ResumeDecision; readonly who: string; readonly door?: string }
  /** `position` is the event position at that time; only recoveries record it. */
  | {
      readonly is: "finished";
      readonly status: RunStatus;
      readonly code?: OutcomeCode;
      /** What a successful run has changed or found, for people. */
      readonly result?: string;
      readonly reason?: string;
      readonly position?: number;
      /** The whole text for `step.invoke`, if `reason` and `result` may be shortened or masked. */
      readonly returned?: { readonly text: string; readonly masked: boolean } | { readonly whyLost: string };
      readonly nesting?: Nesting;
      readonly fault?: RunFault;
      /** The function was not called, it ignored the end of another run, or its restart was skipped. */
      readonly idle?: true;
    };

/** A fact with its writer. If a response of the store was lost, `id` shows whether a stored entry is our own. */
export type Entry = Fact & { readonly v: number; readonly id: string; readonly by: string; readonly at: number; readonly uptime?: Uptime };

/** Another worker owns the run now: stop, touch nothing, acknowledge nothing. */
export class RunLostError extends LightsoutError {
  override readonly name = "RunLostError";
  constructor(run: string, message = `run ${run} was taken over by another instance`) {
    super("LO_RUN_LOST", message);
  }
}

/** The store refuses a journal entry because of its size. */
export class TooBigError extends TerminalError {}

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
export const longestText = 2000;

/** Returns a step's result as it is stored. Throws if no store will ever accept it, because it has a BigInt or contains itself. */
export function storedText(step: string, result: unknown): string | undefined {
  try {
    return jsonText(result);
  } catch (error) {
    throw new TerminalError(`the result of step "${step}" cannot be stored: ${explain(error).split("\n")[0]}`, {
      hint: "Return only JSON values from a step",
    });
  }
}

function withShortTexts(fact: Fact): Fact {
  // The result of a step is data and stays whole, but the result of a run is a text for operators.
  let short = fact.is === "finished" && fact.result ? { ...fact, result: cut(fact.result, longestText) } : fact;
  for (const key of texts) {
    const value: unknown = Reflect.get(fact, key);
    if (typeof value === "string" && value.length > longestText) short = { ...short, [key]: `${value.slice(0, longestText)}…` };
  }
  return short;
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
      const entry: Entry = {
        ...withShortTexts(fact),
        v: journalFormat,
        id: randomUUID(),
        by: worker,
        at: clock.now(),
        uptime: uptimeOf(clock),
      };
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
            throw new TooBigError(
              `the result of ${"step" in fact ? `step "${fact.step}"` : "the run"} is too big to store: ${explain(error)}`,
            );
          }
          if (fact.is === "done") storedText(fact.step, fact.result);
          if (options.givesUp?.()) throw new RunLostError(run);
          await clock.sleep(backoffMs(200, attempt, 5000), signal).catch(() => undefined);
        }
      }
    },
  };
}

/** Whether the run has ended. */
export const isFinished = (entries: readonly Entry[]): boolean => entries.at(-1)?.is === "finished";
