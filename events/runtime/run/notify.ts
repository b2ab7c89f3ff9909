import { z } from "zod";
import { stableId } from "../../catalogue/define-event.ts";
import type { NotifyOptions } from "../function-step.ts";
import { parseArguments } from "./step-arguments.ts";
import type { StepMemory } from "./step-memory.ts";
import { retryStore } from "./waits.ts";

const notifyArguments = z.strictObject({
  text: z.string().trim().min(1),
  severity: z.enum(["news", "normal", "urgent"]).optional(),
  to: z.array(z.string()).min(1).optional(),
});

/** Implements `step.notify`. A run that restarts after an interruption does not repeat its message. */
export async function notifyStep(memory: StepMemory, name: string, text: string, options: NotifyOptions = {}): Promise<void> {
  if (memory.done(name, true)) return;
  parseArguments("step.notify(name, text, options)", notifyArguments, { ...options, text });
  const { context } = memory;
  const { notify = async () => "not sent: no chat is configured" } = context.runtime;
  const notice = { ...options, id: stableId(context.name.run, name), function: context.spec.id, text };
  await memory.record(name, await retryStore(context, () => notify(notice)));
}
