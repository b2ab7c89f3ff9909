import type { EventDefinition } from "../../catalogue/define-event.ts";
import { runCancelRequested } from "../../catalogue/operator.ts";
import { powerCycle } from "../../catalogue/power.ts";
import { type Entry, isFinished, type Obligation, type RunStatus, readJournal } from "../../runs/journal.ts";
import { lastAct, openObligations, ownHalfInstallation, unresolvedIntent } from "../../runs/journal-queries.ts";
import type { ActVerb } from "../../runs/permit.ts";
import { createRuns } from "../../runs/runs.ts";
import type { QuarantineCause } from "../../state/ledger.ts";
import { RefusedError } from "../../util/errors.ts";
import type { RuntimeContext } from "../context.ts";

/** The statuses with which a run ends because of a person's decision. That person knows why the machine is in its present state. */
const causedByPerson: readonly RunStatus[] = ["superseded", "cancelled", "denied", "observed"];

/**
 * Whether an ended run leaves its machine in a state that nobody understands. Such a machine is quarantined until a person has checked it.
 * The state is understood if a person ended the run, or if a guard refused an act without asking for a quarantine. Inherited marks do not
 * count if the run has not acted.
 *
 * @param keeps the marks that the function leaves on purpose when it succeeds
 */
export function needsQuarantine(entries: readonly Entry[], status: RunStatus, keeps: readonly Obligation["kind"][]): boolean {
  const refusals = refusalsIn(entries);
  if (refusals.some(({ quarantine }) => quarantine)) return true;
  if (causedByPerson.includes(status) || refusals.length > 0) return false;
  // The mark that keeps GPU pods off a Node is harmless, and a quarantine would keep the machine from being recovered.
  const open = openObligations(entries).filter(({ kind }) => kind !== "no-gpu-pods");
  const own = open.filter(({ run }) => run === undefined);
  if (status === "ok") return own.some(({ kind }) => !keeps.includes(kind));
  // A failed restart of a BMC must not block the revival or recovery that follows it.
  const onMachine = entries.filter((entry) => entry.is !== "intent" || entry.verb !== "reset-controller");
  const acted = onMachine.some((entry) => entry.is === "intent");
  return own.length > 0 || (acted && open.length > 0) || unresolvedIntent(onMachine) !== undefined;
}

const refusalsIn = (entries: readonly Entry[]) =>
  entries.flatMap((entry) => (entry.is === "judged" ? entry.verdicts : [])).filter(({ says }) => says === "refuse");

const throughOs: readonly ActVerb[] = ["os-reboot", "os-shutdown", "power-off", "upgrade"];
const beyondOs: readonly ActVerb[] = ["force-off", "mains-off", "power-on", "mains-on", "reset", "os-reset", "configure"];

/** Returns the cause of a quarantine, if the advice to the operator depends on that cause. */
export function quarantineCause(entries: readonly Entry[]): QuarantineCause | undefined {
  if (refusalsIn(entries).some(({ quarantine }) => quarantine)) return "guard";
  const last = lastAct(entries, (verb) => throughOs.includes(verb) || beyondOs.includes(verb));
  return last && throughOs.includes(last.verb) ? "os-restart" : undefined;
}

/**
 * Removes marks from the ledger that a person has already removed by hand, so that no run tries to remove them and people are no longer
 * reminded. Does nothing while a run holds the machine, because that run handles its own marks.
 */
export async function forgetMarks(
  runtime: Pick<RuntimeContext, "claims" | "ledger">,
  machine: string,
  gone: readonly Obligation["kind"][],
  left: string,
): Promise<void> {
  if (await runtime.claims.holder(machine)) return;
  await runtime.ledger.change(machine, (now) => {
    const { left: present, ...rest } = now;
    if (present?.run !== left) return now;
    const obligations = present.obligations.filter(({ kind }) => !gone.includes(kind));
    if (obligations.length === present.obligations.length) return now;
    const quarantine = now.quarantine && gone.includes("cordon") && { quarantine: { ...now.quarantine, lostCordon: true as const } };
    return { ...rest, ...quarantine, ...(obligations.length > 0 && { left: { ...present, obligations } }) };
  });
}

/**
 * Refuses a request that would leave a machine half installed: a cancellation of the run that installs it, a power-off or a power cycle.
 * The error describes the state that would be left. To confirm the request, an operator repeats the machine's name.
 */
export async function refuseHalfInstalled(
  runtime: Pick<RuntimeContext, "claims" | "store">,
  definition: EventDefinition,
  key: string,
  data: unknown,
): Promise<void> {
  const { confirm, run, word } = data as { readonly confirm?: string; readonly run?: string; readonly word?: string };
  const cancels = run !== undefined && (definition.type === runCancelRequested.type || word === "abandon");
  if (!cancels && definition.intends !== "off" && definition.type !== powerCycle.type) return;
  const holder = cancels ? await createRuns(runtime.store).get(run) : await runtime.claims.holder(key);
  const { entries } = holder ? await readJournal(runtime.store, holder.subject) : { entries: [] };
  const half = ownHalfInstallation(openObligations(entries));
  if (!holder || !half || isFinished(entries) || confirm === half.machine) return;
  const what = `${half.machine} is being reinstalled: ${holder.function} (run ${holder.run}) has not finished, and may have wiped its disk`;
  throw new RefusedError(`${what}. If you stop this now, the machine may stay half installed until you rebuild it`, {
    code: "LO_HALF_INSTALLED",
    hint: `Wait for the run to finish: lightsout show ${holder.run}. To continue anyway: --confirm ${half.machine}`,
  });
}
