// Applies the rules of the API to an event that a site's function sends.
import { approvalDecided } from "../../catalogue/approval.ts";
import type { EventDefinition } from "../../catalogue/define-event.ts";
import { builtinEvents } from "../../catalogue/shadowing.ts";
import { readJournal } from "../../runs/journal.ts";
import { waitsFor } from "../../runs/journal-queries.ts";
import { nameToConfirm } from "../../runs/named-approval.ts";
import { createRuns } from "../../runs/runs.ts";
import { RefusedError } from "../../util/errors.ts";
import type { RunContext } from "../context.ts";
import { adminActions, approvalRefusal, checkSetting, hasRole } from "../event-rules.ts";
import { handlersOf, isRunbookOrReplacement, machineIn } from "./child-requests.ts";
import { refuseHalfInstalled } from "./marks.ts";
import { retryStore } from "./waits.ts";

/** @param person the operator for whom the function acts, if there is one */
export async function checkEmitted(
  context: RunContext,
  event: EventDefinition,
  { data, key }: { readonly data: unknown; readonly key: string },
  person: string | undefined,
): Promise<void> {
  const { runtime, spec } = context;
  if (event.command) requireRole(context, event);
  if (!builtinEvents.includes(event)) return;
  // The guards judge a request as the function's own. Any other event takes effect at once.
  const isRequest = event.origin !== "internal" && handlersOf(event, runtime.specs).some(isRunbookOrReplacement);
  if (!isRequest) requireRole(context, event);
  if (event.origin === "internal") return;
  // A request for an unknown machine fails in its own run, so that a loop still reaches the other machines.
  if (!isRequest || machineIn(data) === undefined) runtime.check?.(event, data);
  checkSetting(runtime, event, data);
  if (event === approvalDecided) await checkDecision(context, data, person);
  // A request waits for an installation, but a cancellation would end it.
  if (spec.own === "added" && !isRequest)
    await retryStore(context, () => refuseHalfInstalled(runtime, event, key, data), ["LO_HALF_INSTALLED"]);
}

/** A run that nobody has started, such as that of a schedule or a hook, has no role and may send every event. */
function requireRole({ event: { lsactor, lsrole } }: RunContext, { command, type }: EventDefinition): void {
  const needed = command?.role ?? (adminActions.has(type) ? "admin" : "operator");
  if (lsrole === undefined || hasRole(lsrole, needed)) return;
  throw new RefusedError(`Sending ${type} needs the role ${needed}, and ${lsactor} has the role ${lsrole}`, {
    code: "LO_EVENT_FORBIDDEN",
    hint: `Ask an ${needed} to start this function`,
  });
}

/** A request that is no longer open is no error, because a person may have answered first. */
async function checkDecision(context: RunContext, data: unknown, person: string | undefined): Promise<void> {
  const { store } = context.runtime;
  const decision = approvalDecided.schema.parse(data);
  const { nonce, run, step } = decision;
  const summary = await retryStore(context, () => createRuns(store).unfinished(run));
  if (!summary) return;
  const asked = waitsFor((await retryStore(context, () => readJournal(store, summary.subject))).entries);
  if (asked?.is !== "asked" || asked.nonce !== nonce) return;
  const refusal = approvalRefusal({ run, except: asked.except, confirm: nameToConfirm(step, summary.key) }, decision, person);
  if (refusal) throw refusal;
}
