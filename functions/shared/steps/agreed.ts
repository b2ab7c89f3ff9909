import { isDecidedByPerson, type Json, type Step } from "#events";

/** An approval request about facts that may change while the request is open. */
export interface Question<Facts extends Json> {
  /** The names of the step that reads the facts, and of the step that asks. */
  readonly steps: { readonly read: string; readonly ask: string };
  read(signal: AbortSignal): Promise<Facts>;
  ask(facts: Facts, name: string): Promise<{ readonly by: string }>;
  /** Whether an approval of `shown` also covers `now`. */
  covers(shown: Facts, now: Facts): boolean;
  /** Whether these facts need no approval. If the request was withdrawn and the facts still need approval, the operator is asked again. */
  needsNoApproval?(now: Facts): boolean;
}

/**
 * Asks an operator for approval, and reads the facts again afterwards, because the answer may take hours. If the approval does not cover
 * the new facts, the operator is asked again. Returns the approved facts in their current state.
 *
 * @param found the facts, if they were read already
 */
export async function agreedTo<Facts extends Json>(question: Question<Facts>, step: Step, found?: Facts): Promise<Facts> {
  const { ask, covers, needsNoApproval, read, steps } = question;
  let shown = found ?? (await step.read(steps.read, read));
  for (let times = 1; ; times += 1) {
    const again = times === 1 ? "" : ` (${times})`;
    const { by } = await ask(shown, `${steps.ask}${again}`);
    const now = await step.read(`${steps.read} after the answer${again}`, read);
    if (needsNoApproval?.(now) || (isDecidedByPerson({ who: by }) && covers(shown, now))) return now;
    shown = now;
  }
}
