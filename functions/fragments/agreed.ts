import { type Act, type Json, RefusedError, type Step } from "#events";

/** A question about facts that may change while a person thinks about it. */
export interface Question<Facts extends Json> {
  /** The names of the step that reads the facts, and of the step that asks. */
  readonly steps: { readonly read: string; readonly ask: string };
  read(signal: AbortSignal): Promise<Facts>;
  ask(facts: Facts, name: string): Promise<unknown>;
  /** Whether a yes to `shown` is a yes to `now` too. */
  covers(shown: Facts, now: Facts): boolean;
}

/**
 * Asks a person, and reads the facts again afterwards, because it may take them hours to answer. If something else is there by then, they
 * are asked again. Returns what they have agreed to, as it is now.
 *
 * @param found the facts, if they were read already
 */
export async function agreedTo<Facts extends Json>(question: Question<Facts>, step: Step, found?: Facts): Promise<Facts> {
  const { ask, covers, read, steps } = question;
  let shown = found ?? (await step.read(steps.read, read));
  for (let times = 1; ; times += 1) {
    const again = times === 1 ? "" : ` (${times})`;
    await ask(shown, `${steps.ask}${again}`);
    const now = await step.read(`${steps.read} after the answer${again}`, read);
    if (covers(shown, now)) return now;
    shown = now;
  }
}

/** Throws `RefusedError` if what a person has agreed to is no longer true. Any other error means that it cannot be checked now. */
export type Condition = (signal: AbortSignal) => Promise<unknown>;

/**
 * An act that ends its run, without sending anything, unless a condition holds. `before` is called again after every wait for guards,
 * people and slots, so the check is at most seconds old when the request is sent.
 */
export function onlyIf(condition: Condition, act: Act): Act {
  let refusal: RefusedError | undefined;
  return {
    ...act,
    async before(signal) {
      const seen = await (act.before ?? act.observe)(signal);
      if (seen.is !== "not-done") return seen;
      refusal = undefined;
      await condition(signal).catch((error: unknown) => {
        if (!(error instanceof RefusedError)) throw error;
        refusal = error;
      });
      return seen;
    },
    async perform(permit) {
      if (refusal) throw refusal;
      return act.perform(permit);
    },
  };
}
