// What a run's journal records about its child runs.
import { type Child, isRequest, requestSuffix } from "../../runs/child-request.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import type { Entry, Nesting, OutcomeCode, RunStatus } from "../../runs/journal.ts";
import { hasActed } from "../../runs/journal-queries.ts";
import { DeniedError, RefusedError, TerminalError } from "../../util/errors.ts";
import { isObject } from "../../util/json.ts";
import type { InvokeResult } from "../function-step.ts";

/** How a child run has ended. Only `step.invoke` records `code` and `result`. */
export type ChildEnd = {
  readonly status: RunStatus;
  readonly reason: string;
  readonly code?: OutcomeCode;
  readonly result?: string;
  /** Why `result` is missing, although the run has succeeded. */
  readonly whyLost?: string;
  readonly nesting?: Nesting;
  /** An operator has cancelled the child run or a run that it waited for, so the parent may only clean up. */
  readonly cancelsParent?: true;
};

/** The children that a run has started. */
export const childrenIn = (entries: readonly Entry[]): Child[] => entries.filter(isRequest).map(({ result }) => result);

/** The steps with which a run has started a child. */
export const requestsIn = (entries: readonly Entry[]): string[] =>
  entries.filter(isRequest).map(({ step }) => step.slice(0, -requestSuffix.length));

/** The steps that may have been `step.emit`, which records no result. */
export const emitsIn = (entries: readonly Entry[]): string[] =>
  entries.flatMap((entry) => (entry.is === "done" && entry.result === undefined ? entry.step : []));

/** The entries since an operator cancelled one of the run's children; `undefined` if none was cancelled. */
export function cleanupIn(entries: readonly Entry[]): readonly Entry[] | undefined {
  const index = entries.findIndex((entry) => entry.is === "done" && isObject(entry.result) && entry.result.cancelsParent === true);
  return index < 0 ? undefined : entries.slice(index);
}

/** Whether a run has begun its work: it has acted, made a change, or started a run of its own. */
export function hasBegun(spec: FunctionSpec | undefined, entries: readonly Entry[]): boolean {
  if (hasActed(entries) || entries.some((entry) => isRequest(entry) || (entry.is === "done" && entry.effect))) return true;
  // A runbook without acts, such as a rollout, works by emitting events.
  return spec?.hasBackstop === true && spec.acts.length === 0 && emitsIn(entries).length > 0;
}

/** The error of a step whose child run did not succeed. */
export function errorOfChild(what: string, run: string, { reason, status }: ChildEnd): Error {
  const Failure = status === "failed" ? TerminalError : status === "denied" ? DeniedError : RefusedError;
  return new Failure(`The ${what} ended as ${status}: ${reason}`, { hint: `For details: lightsout show ${run}` });
}

/** Returns the result of a child run, or throws if the run did not succeed. */
export function resultOfChild(what: string, run: string, end: ChildEnd): InvokeResult {
  if (end.status !== "ok") throw errorOfChild(what, run, end);
  const known = { run, ...(end.code && { code: end.code }) };
  if (end.whyLost === undefined) return { ...known, result: end.result ?? "" };
  // The child has done its work, so a caller that does not need the text continues.
  return {
    ...known,
    get result(): string {
      throw new TerminalError(`The ${what} succeeded, but its result is not available: ${end.whyLost}`);
    },
  };
}
