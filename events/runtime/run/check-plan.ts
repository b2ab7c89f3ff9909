// Nobody is asked to approve work that `--plan` knows to be impossible.
import { unsealedEvent } from "../../bus/secrets.ts";
import { quorumLost } from "../../catalogue/cluster.ts";
import { recoveriesRequested } from "../../catalogue/node.ts";
import { hypervisorLost } from "../../catalogue/power.ts";
import type { HandlerContext } from "../../runs/function.ts";
import { interruptionOf, sinceBeginning } from "../../runs/interruptions.ts";
import type { Fact } from "../../runs/journal.ts";
import { isRecovery } from "../../state/incidents.ts";
import { minuteMs } from "../../util/duration.ts";
import { RefusedError, TerminalError } from "../../util/errors.ts";
import type { RunContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import type { FunctionStep } from "../function-step.ts";
import { askGuards, endByVerdict, intentOf, laterRefusals, previews, worst } from "./ask-guards.ts";
import { endOfError } from "./execute.ts";
import { createPlanner, observeForPlan } from "./plan.ts";
import { createStepMemory } from "./step-memory.ts";
import { selfOf } from "./steps.ts";
import { watchedPorts } from "./unlisted-ports.ts";
import { probeOnce } from "./waits.ts";

/** The longest time by which slow devices may delay an approval request. */
const limitMs = minuteMs;

const otherRecoveries: readonly string[] = [hypervisorLost.type, quorumLost.type, recoveriesRequested.type];

interface Obstacle {
  /** The error with which the run would end after the approval. */
  readonly error: unknown;
  readonly judged?: Extract<Fact, { is: "judged" }>;
}

/**
 * Plans the rest of a run before its first approval request, and ends the run if a refusal would follow the approval. A wait, a
 * device's error or a timeout refuses nothing, because the run repeats every check after the approval.
 */
export async function checkPlan(context: RunContext): Promise<void> {
  if (!needsCheck(context)) return;
  const probed = await probeOnce(context, (signal) => findObstacle(context, signal), limitMs);
  context.control.boundary();
  if (!("found" in probed) || !probed.found) return;
  const { error, judged } = probed.found;
  if (judged) await context.journal.append(judged);
  // The handler must not catch the refusal here, where it would take it for a withdrawn request.
  throw new RunEnd(endOfError(error));
}

function needsCheck({ journal, spec }: RunContext): boolean {
  // A site's function may have effects outside its steps, so only built-in handlers are called a second time.
  if (spec.own || !spec.hasBackstop) return false;
  // A recovery must not wait for the devices of a dead machine once more, and its requests tell operators about the failure.
  if (isRecovery(spec.on.type) || otherRecoveries.includes(spec.on.type)) return false;
  const entries = sinceBeginning(journal.entries);
  return !interruptionOf(entries) && !entries.some(({ is }) => is === "asked" || is === "intent" || is === "obliged");
}

/**
 * Calls the handler with the steps of a plan. Steps that the run has finished return their recorded results. The search ends at the first
 * action after the cordon, or at the first child run, because later steps would read a machine on which those have not happened.
 */
async function findObstacle(context: RunContext, signal: AbortSignal): Promise<Obstacle | undefined> {
  const { runtime, spec } = context;
  const event = unsealedEvent(runtime.secrets, context.event);
  const { step: planned } = createPlanner(runtime, spec, event, signal);
  const { done } = createStepMemory(context);
  let refusal: Obstacle | undefined;
  let isFirstAct = true;
  let hasSkippedWait = false;
  let isOver = false;
  const endSearch = (): never => {
    isOver = true;
    throw new Error("the rest of the run cannot be checked yet");
  };
  const recordedOr = async <Result>(name: string, plan: () => Promise<Result>): Promise<Result> => {
    if (isOver || signal.aborted) endSearch();
    const recorded = done(name);
    return recorded ? (recorded.result as Result) : await plan();
  };

  const step: FunctionStep = {
    ...planned,
    self: { ...selfOf(context), isPlan: true },
    read: (name, work, options) => recordedOr(name, () => planned.read(name, work, options)),
    run: (name, work, options) => recordedOr(name, () => planned.run(name, work, options)),
    emit: (name, emitted, data) => recordedOr(name, () => planned.emit(name, emitted, data).then(endSearch)),
    until: (name, probe, options) =>
      recordedOr(name, async () => {
        hasSkippedWait = true;
        return (await planned.until(name, probe, options)) ?? endSearch();
      }),
    act: (name, act) =>
      recordedOr(name, async () => {
        const intent = { ...intentOf(context, name, act, await observeForPlan(act, signal)), first: isFirstAct, planned: true };
        const later = await laterRefusals(runtime.guards, intent);
        const verdicts = later.length > 0 ? later : await askGuards(previews(runtime.guards), intent);
        const held = worst(verdicts);
        // A forecast must not quarantine a machine.
        if (verdicts.some(({ quarantine }) => quarantine)) endSearch();
        const error = held && (await endByVerdict(context, intent, held));
        if (error) {
          refusal = { error, judged: { is: "judged", step: name, verdicts } };
          throw error;
        }
        isFirstAct = false;
        return act.verb === "cordon" ? { result: "done", seen: "planned" } : endSearch();
      }),
  };

  try {
    await spec.handler({ event, step, ports: watchedPorts(context) } as unknown as HandlerContext);
    return undefined;
  } catch (error) {
    if (isOver) return undefined;
    if (error === refusal?.error) return refusal;
    return error instanceof RefusedError || (error instanceof TerminalError && !hasSkippedWait) ? { error } : undefined;
  }
}
