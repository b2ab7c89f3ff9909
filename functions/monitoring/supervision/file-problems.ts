import { lightsout, type PauseSetting, type Problem } from "#events";
import { type FileFault, isResumed } from "./records.ts";

/** How long an error outside a run stays listed. It expires by time, because no later success can show that it is fixed. */
const errorMs = 24 * 3_600_000;

/**
 * Returns the problem for a site's file that has failed outside a run, cannot be loaded, or is disabled.
 *
 * @param event the event type that the file's function listens to
 */
export function fileProblem(
  name: string,
  fault: FileFault,
  { event, now, pause }: { readonly event: string | undefined; readonly now: number; readonly pause: PauseSetting | undefined },
): Problem | undefined {
  const { function: id, is, isReplacement, reason, run, since } = fault;
  if (is === "counted" || (is !== "not-loaded" && isResumed(fault, pause))) return undefined;
  const shared = { subject: id ?? (name || "process"), machines: [], why: reason };
  const subject = id === undefined ? `The file ${name}` : `The function ${id}`;
  if (is === "error") {
    if (now - Date.parse(since) > errorMs) return undefined;
    const what = name === "" ? "The process of your functions had a fault" : `${subject} failed outside a run`;
    return {
      ...shared,
      kind: "function-fault",
      severity: "normal",
      what,
      commands: [run ? lightsout("show", run) : lightsout("functions")],
    };
  }
  const state = is === "disabled" ? "is disabled" : "cannot be loaded";
  return {
    ...shared,
    kind: "function-disabled",
    severity: isReplacement ? "urgent" : "normal",
    what: isReplacement ? `Your replacement of ${id} ${state}, so ${event} events are not handled` : `${subject} ${state}`,
    since,
    hands: `Correct ${name}${isReplacement ? ", or remove it to use the built-in function" : ""}`,
    commands: [lightsout("reload"), ...(is === "disabled" && id !== undefined ? [lightsout("functions resume", id)] : [])],
  };
}
