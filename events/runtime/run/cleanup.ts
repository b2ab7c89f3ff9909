// When an operator cancels a child run, its parent may still clean up in `catch` and `finally`, but may request nothing more of machines.
import { functionsIn } from "../../bus/chain.ts";
import type { EventDefinition } from "../../catalogue/define-event.ts";
import { type Duration, milliseconds } from "../../util/duration.ts";
import type { RunContext } from "../context.ts";
import type { End } from "../control.ts";
import type { FunctionStep } from "../function-step.ts";
import { handlersOf, isRunbookOrReplacement } from "./child-requests.ts";
import type { StepMemory } from "./step-memory.ts";

/** Ends a handler that catches every error in a loop. It gets one more step for each earlier step, so that it can undo them all. */
const maxCleanupSteps = 100;
/** A loop over all machines of a large site must still reach its `finally`. */
const maxRefusedSteps = 20_000;

/** Whether an event would work on a machine, or would start the cancelled work again. */
function continuesWork({ event: trigger, runtime, spec }: RunContext, event: EventDefinition): boolean {
  const cancelled = [...functionsIn(trigger), spec.id];
  const handlers = handlersOf(event, runtime.specs);
  if (event.intends) return true;
  return handlers.some((handler) => isRunbookOrReplacement(handler) || handler.acts.length > 0 || cancelled.includes(handler.id));
}

/** The same steps. After a cancellation, those that are no cleanup throw its error again, so that outer `finally` blocks run too. */
export function withCleanupRules(step: FunctionStep, memory: StepMemory): FunctionStep {
  const { context } = memory;
  const left = { steps: maxCleanupSteps, refusals: maxRefusedSteps, waitMs: milliseconds(context.spec.timeout) };
  const takeWait = (duration: Duration): boolean => {
    const fits = milliseconds(duration) <= left.waitMs;
    if (fits) left.waitMs -= milliseconds(duration);
    return fits;
  };

  function allowIf<Call extends (...args: never[]) => Promise<unknown>>(
    call: Call,
    isCleanup: (...args: Parameters<Call>) => boolean,
  ): Call {
    const afterCancellation = async (cancellation: NonNullable<StepMemory["cancellation"]>, args: Parameters<Call>): Promise<unknown> => {
      const isAllowed = isCleanup(...args);
      left[isAllowed ? "steps" : "refusals"] -= 1;
      if (left.steps < 0 || left.refusals < 0)
        context.control.end({ kind: "finish", status: "cancelled", reason: `${cancellation.reason}. Its cleanup had too many steps` });
      context.control.boundary();
      if (!isAllowed) throw cancellation.error;
      return await call(...args).catch((error: unknown) => {
        cancellation.hasCleanupFailed = true;
        throw error;
      });
    };
    const checked = (...args: Parameters<Call>): Promise<unknown> => {
      if (memory.cancellation) return afterCancellation(memory.cancellation, args);
      left.steps += 1;
      return call(...args);
    };
    return checked as Call;
  }

  const always = (): boolean => true;
  const never = (): boolean => false;
  return {
    ...step,
    read: allowIf(step.read, always),
    notify: allowIf(step.notify, always),
    run: allowIf(step.run, (_name, _work, options) => !options?.leaves && !options?.guarded),
    emit: allowIf(step.emit, (_name, event) => !continuesWork(context, event)),
    sleep: allowIf(step.sleep, (_name, duration) => takeWait(duration)),
    until: allowIf(step.until, (_name, _probe, { within }) => takeWait(within)),
    waitFor: allowIf(step.waitFor, (_name, _event, { within }) => takeWait(within)),
    act: allowIf(step.act, never),
    approve: allowIf(step.approve, never),
    invoke: allowIf(step.invoke, never),
    restart: allowIf(step.restart, never),
    powerOff: allowIf(step.powerOff, never),
    powerOn: allowIf(step.powerOn, never),
    wake: allowIf(step.wake, never),
  };
}

/** A run whose child was cancelled ends as `cancelled`, whatever its handler returns. A failed cleanup fails it, so that it is reported. */
export function afterCleanup(end: End, { cancellation }: StepMemory): End {
  if (!cancellation || end.kind !== "finish" || end.status === "cancelled") return end;
  if (end.status === "failed" && cancellation.hasCleanupFailed)
    return { ...end, reason: `its cleanup after a cancellation failed: ${end.reason}` };
  return { kind: "finish", status: "cancelled", reason: cancellation.reason };
}
