// A recovery whose device does not take its request knows that nothing has happened, so it does not park. It stalls: it is listed for
// operators, and continues when the device answers, unless its decisions have expired (expiry.ts).
// A command parks instead, because it must not take effect days after it was given.
import type { Act, Observation } from "../../runs/function.ts";
import { needlessCode } from "../../runs/outcome.ts";
import { switchesOff } from "../../runs/permit.ts";
import { stallOf } from "../../runs/stalls.ts";
import { RefusedError } from "../../util/errors.ts";
import type { RunContext } from "../context.ts";
import { askGuards, intentOf } from "./ask-guards.ts";
import { isBuiltinRecovery } from "./expiry.ts";
import { unlessEnded } from "./limited-work.ts";

/** How often a stalled recovery tries to reach its device. */
export const stalledEveryMs = 20_000;

/** Whether the act belongs to a built-in recovery that has no other way to continue. */
export function mayStall({ spec }: RunContext, { giveUpAfter, mayFail, refusal, within }: Act): boolean {
  return isBuiltinRecovery(spec) && within === undefined && !giveUpAfter && !mayFail && !refusal;
}

/** Journals the wait, unless it is the newest entry. The wait does not count as working time. */
export async function stall({ journal }: RunContext, step: string, reason: string): Promise<void> {
  // A takeover must not restart the count of the silence.
  if (stallOf(journal.entries) === journal.entries.findLast(({ is }) => is !== "fenced" && is !== "released")) return;
  await journal.append({ is: "waiting", step, reason, paused: true, stalled: true });
}

/** The probe of a `paused` wait throws this to have its run listed as stalled. */
export class StalledError extends Error {}

/** Journals the beginning and the end of a stall in a wait. Returns whether either has happened. */
export async function followStall(context: RunContext, step: string, error: unknown): Promise<boolean> {
  const { journal } = context;
  const isStalled = error instanceof StalledError;
  if (isStalled === (stallOf(journal.entries) !== undefined)) return false;
  await (isStalled ? stall(context, step, error.message) : journal.append({ is: "waiting", step, reason: step, untimed: true }));
  return true;
}

/** Throws if a guard finds that the machine has come back. Otherwise it would stay cordoned until its BMC is repaired. */
export async function refuseIfBack(context: RunContext, step: string, act: Act, observed: Observation): Promise<void> {
  if (!switchesOff(act.verb)) return;
  const guards = context.runtime.guards.filter(({ reserves }) => !reserves);
  const verdicts = await unlessEnded(context, () => askGuards(guards, intentOf(context, step, act, observed)), true);
  const needless = verdicts.find(({ code }) => code === needlessCode);
  if (needless) throw new RefusedError(needless.reason, { code: needlessCode });
}
