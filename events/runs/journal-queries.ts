import type { Entry, Fact, Obligation } from "./journal.ts";
import { type ActVerb, cutsPower, reboots, switchesOff, switchesOn } from "./permit.ts";

type Intended = Extract<Entry, { is: "intent" }>;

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
export const inheritedRuns = (entries: readonly Entry[]): string[] => [
  ...new Set([
    ...inheritedBy(entries).map(({ run }) => run),
    // In the first store format a mark does not name its run.
    ...entries.flatMap((entry) => (entry.is === "inherited" ? (entry.before ?? []) : [])),
  ]),
];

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

/** Whether an entry is an intent, except one that was too late to be sent or was refused for now. */
export function isAttempt(entries: readonly Entry[], entry: Entry): entry is Intended {
  if (entry.is !== "intent") return false;
  // A person's decision is a second outcome of the same attempt.
  const first = entries.find((one) => one.is === "outcome" && one.step === entry.step && one.attempt === entry.attempt);
  return first?.is !== "outcome" || first.sent !== false;
}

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
  const index = entries.findLastIndex((entry) => ["asked", "decided", "parked", "word", "finished"].includes(entry.is));
  const last = entries[index];
  if (last?.is === "asked") return entries.slice(index).some(({ is }) => is === "interrupted" || is === "restarted") ? undefined : last;
  return last?.is === "parked" ? last : undefined;
}

/** The questions that people have approved, each with the time of its yes. */
export function approvals(entries: readonly Entry[]): (Extract<Entry, { is: "asked" }> & { readonly approvedAt: number })[] {
  const decided = entries.filter((entry) => entry.is === "decided").filter(({ approved }) => approved);
  return entries.flatMap((entry) => {
    const yes = entry.is === "asked" && decided.find(({ digest, step }) => step === entry.step && digest === entry.digest);
    return yes ? { ...entry, approvedAt: yes.at } : [];
  });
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

/** Whether the run has cut its machine's power, or may have. */
export const hasCut = (entries: readonly Entry[]): boolean => lastAct(entries, cutsPower) !== undefined;

/** The interface through which each act reaches the power of its machine. */
const interfaces: Partial<Record<ActVerb, string>> = {
  ...{ "power-on": "BMC", "power-off": "BMC", "force-off": "BMC", reset: "BMC" },
  ...{ "os-shutdown": "Talos", "os-reboot": "Talos", "mains-off": "outlets", "mains-on": "outlets" },
};

/** Whether the act switches a machine on or off or restarts it, and does nothing else. */
export const switchesPower = (verb: ActVerb): boolean => interfaces[verb] !== undefined;

/** The run's last act that has started its machine, or may have; `undefined` if it has switched it off since. */
export function lastStart(entries: readonly Entry[]): Intended | undefined {
  const act = lastAct(entries, (verb) => switchesPower(verb) || verb === "upgrade");
  return act && !switchesOff(act.verb) ? act : undefined;
}

/** Whether the entry records that a run has removed its cordon. */
export const isUncordon = (entry: Entry): boolean => entry.is === "cleared" && entry.kind === "cordon";

/** When the run had its machine back in service after it last started it; `undefined` if it has not started it, or not brought it back. */
export function bootEndedAt(entries: readonly Entry[]): number | undefined {
  const start = lastStart(entries);
  const since = start ? entries.slice(entries.indexOf(start)) : [];
  return since.find((entry) => isUncordon(entry) || (entry.is === "finished" && entry.status === "ok"))?.at;
}

/**
 * Returns the run's last power act if that forbids `verb`: it used another interface, and its outcome is unknown. The device may still carry
 * it out, so other interfaces may only switch the machine off. A second "off" does no harm, but an "on" or a restart could cycle the
 * machine twice.
 */
export function unansweredBefore(entries: readonly Entry[], verb: ActVerb): Intended | undefined {
  if (interfaces[verb] === undefined || switchesOff(verb)) return undefined;
  const last = lastAct(entries, switchesPower);
  if (!last || interfaces[last.verb] === interfaces[verb]) return undefined;
  // A person's decision is recorded under the same step.
  const outcome = entries.findLast((entry) => entry.is === "outcome" && entry.step === last.step);
  return outcome?.is === "outcome" && outcome.result !== "cannot-tell" ? undefined : last;
}

/** Acts during which a machine keeps running as it is. */
const nonDisruptive: readonly ActVerb[] = [
  "cordon",
  "approve-serving",
  "settle-node",
  "apply-config",
  "service-restart",
  "reset-controller",
];

/** When the run's last act that stopped the machine or changed its system was over; `undefined` if there was no such act. */
export function lastDisruption(entries: readonly Entry[]): { readonly until: number } | undefined {
  const act = lastAct(entries, (verb) => !nonDisruptive.includes(verb));
  return act && { until: outcomeOf(entries, act)?.at ?? Number.POSITIVE_INFINITY };
}

/** The event position from which a wait counts: the beginning, the last act or the last match, whichever is latest. */
export function waitPosition(entries: readonly Entry[]): number {
  return entries.reduce((latest, entry) => {
    const counts = entry.is === "started" || entry.is === "restarted" || entry.is === "outcome" || entry.is === "done";
    const here = counts ? (entry.position ?? 0) : 0;
    return Math.max(latest, here);
  }, 0);
}

/** How often the run has restarted its machine, or may have: by one act, or by switching it off and then on. */
export function countRestarts(entries: readonly Entry[]): number {
  let restarts = 0;
  let isOff = false;
  for (const entry of entries) {
    if (entry.is !== "intent" || (outcomeOf(entries, entry)?.result ?? "not-done") === "not-done") continue;
    if (reboots(entry.verb) || (isOff && switchesOn(entry.verb))) restarts += 1;
    isOff = switchesOff(entry.verb) || (isOff && !switchesOn(entry.verb));
  }
  return restarts;
}

/** The mark of an installation that the run itself has begun. To stop such a run, an operator must confirm the machine's name. */
export const ownHalfInstallation = (open: readonly Obligation[]): Obligation | undefined =>
  open.find(({ kind, run }) => kind === "half-installed" && run === undefined);
