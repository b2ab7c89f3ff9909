import { isObject } from "../util/json.ts";
import { isRequest, requestSuffix } from "./child-request.ts";
import type { Entry, Fact } from "./journal.ts";

/** How a step is shown. Journals store only the step's name, so a title can change with any release. */
export interface StepTitle {
  readonly title: string;
  /** The step is hidden by default while it succeeds quickly and changes no machine. */
  readonly bookkeeping?: true;
  /** The step's result is internal data, and is hidden by default. */
  readonly rawResult?: true;
}

/** A step that takes this long is shown even if it is bookkeeping, so that a run's steps account for its duration. */
export const longStepMs = 10_000;

/** Looks up the title of a stored step name. A step without a title is shown under its name, and is never hidden. */
export type StepTitles = (step: string, journal?: readonly Entry[]) => StepTitle | undefined;

/** What became of an act that its run continued without: it did not happen, or it was sent and its outcome is unknown. */
export type Undone = "not-done" | "cannot-tell";

export type Titled<Value> = Value & Partial<StepTitle> & { readonly undone?: Undone };

/** Journals record an act that was left undone as `done`, with this result. */
export const leftUndoneResult = "left-undone";

/** `undefined` unless the entry ends an act that was left undone. Only the run's journal shows that such an act may have happened. */
export function undoneIn(entry: Titled<Fact>, journal: readonly Fact[] = []): Undone | undefined {
  if (entry.is !== "done" || entry.result !== leftUndoneResult) return undefined;
  const last = journal.findLast((one) => one.is === "outcome" && one.step === entry.step);
  return entry.undone ?? (last?.is === "outcome" && last.result === "cannot-tell" ? "cannot-tell" : "not-done");
}

/** The words for an act that was left undone. */
export const undoneWords: Readonly<Record<Undone, string>> = { "not-done": "not done", "cannot-tell": "not confirmed" };

type HasTitles = { readonly titles?: StepTitles | undefined } | undefined;

/** The title of a function's step, or else its name. */
export const stepTitle = (spec: HasTitles, step: string): string => spec?.titles?.(step)?.title ?? step;

/** A journal entry with the title of its step, if it has one, and with what became of an act that was left undone. */
export function withTitle<Item extends Fact>(spec: HasTitles, entry: Item, journal?: readonly Entry[]): Titled<Item> {
  const title = "step" in entry ? spec?.titles?.(entry.step, journal) : undefined;
  const undone = undoneIn(entry, journal);
  const ofChild = title?.rawResult ? undefined : childTitle(entry, journal);
  return title || undone || ofChild ? { ...entry, ...ofChild, ...title, ...(undone && { undone }) } : entry;
}

/** `step.invoke` and its shorthands record the start and the end of a child run as internal data. */
function childTitle(entry: Fact, journal: readonly Entry[] = []): Partial<StepTitle> | undefined {
  if (isRequest(entry)) return { title: `Start ${entry.result.function}`, bookkeeping: true, rawResult: true };
  if (entry.is !== "done" || !isObject(entry.result) || !("status" in entry.result)) return undefined;
  const request = entry.step + requestSuffix;
  return journal.some((one) => one.is === "done" && one.step === request) ? { rawResult: true } : undefined;
}

/** The reason of a wait may be the step's name, or start with it. Replaces that name with the title. */
export const titledReason = (reason: string, step: string, title: string): string =>
  reason === step || reason.startsWith(`${step}: `) ? title + reason.slice(step.length) : reason;

/** One step may power a machine off in several ways, so its title does not say which. */
export const powerOffMethods: Readonly<Record<string, string>> = {
  "force-off": "forced",
  "os-shutdown": "graceful shutdown",
  "power-off": "power button",
};
