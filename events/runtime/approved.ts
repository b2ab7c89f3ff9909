import type { Entry, Verdict } from "../runs/journal.ts";
import { approvals } from "../runs/journal-queries.ts";
import { guardQuestionPrefix } from "../runs/step-names.ts";

/** The items that operators have approved in a run, each with the time of its approval. */
export class Approved extends Map<string, number> {
  /** The names of the guards whose own approval request an operator has approved. */
  readonly guards: ReadonlySet<string>;

  constructor(things: Iterable<readonly [string, number]>, guards: Iterable<string>) {
    super(things);
    this.guards = new Set(guards);
  }

  /** Also accepts the bare name of a guard, because guards that were written for the first release look approvals up by that name. */
  override has(key: string): boolean {
    return super.has(key) || this.guards.has(key);
  }
}

/** The key under which an operator's approval of one item is stored, for the guard that asked about the item. */
const agreedTo = (guard: string, thing: string): string => `${guard}: ${thing}`;

/**
 * Stands for every item of a guard. An interrupted run only brings its machine back, so a guard that was approved before must not ask again
 * just because this revision words its request differently.
 */
const anyWording = "*";

/** Turns a guard's `ask` into `allow` if an operator has already approved, in this run, every item that the guard asks about. */
export function settled(verdict: Verdict, approved: ReadonlyMap<string, number>): Verdict {
  const { about, guard, reason, says } = verdict;
  const isAgreed = (thing: string) => approved.has(agreedTo(guard, thing));
  if (says !== "ask" || !(isAgreed(anyWording) || (about ?? [reason]).every(isAgreed))) return verdict;
  return { guard, says: "allow", reason: `${reason}; approved by an operator` };
}

/**
 * The fields of an approved plan that concern guards: `about` and `because` if a guard asked for approval, `settles` if the function did.
 */
interface AskedPlan {
  readonly about?: readonly string[];
  readonly because?: string;
  /** The approved items, by the name of the guard that no longer needs to ask about them. */
  readonly settles?: Readonly<Record<string, readonly string[]>>;
}

/** Returns the items that operators have approved in this run, in the format of `agreedTo`, with the time of each approval. */
export function approvedIn(entries: readonly Entry[], isInterrupted: boolean): Approved {
  const decided = entries.filter((entry) => entry.is === "decided" && entry.approved);
  const agreements = approvals(entries).flatMap((entry) => {
    const { about, because = "", settles = {} } = (entry.plan ?? {}) as AskedPlan;
    const things = isInterrupted ? [anyWording] : (about ?? [because]);
    const answered = entry.step.startsWith(guardQuestionPrefix) ? { [entry.step.slice(guardQuestionPrefix.length)]: things } : settles;
    return Object.entries(answered).flatMap(([guard, agreed]) =>
      agreed.map((thing) => [agreedTo(guard, thing), entry.approvedAt] as const),
    );
  });
  const guards = decided.flatMap((entry) =>
    entry.is === "decided" && entry.step.startsWith(guardQuestionPrefix) ? entry.step.slice(guardQuestionPrefix.length) : [],
  );
  return new Approved(agreements, guards);
}
