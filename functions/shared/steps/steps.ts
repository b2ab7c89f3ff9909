import {
  type Act,
  type BuiltinApproval,
  DeviceError,
  type Duration,
  explain,
  type Needless,
  RefusedError,
  type Step,
  type StepResult,
} from "#events";

/** Retries for more than an hour. In the middle of a recovery, the run waits for an API that does not answer instead of failing. */
export const outageAttempts = 200;

/** The times of an act that writes to Kubernetes. The client waits 35 s for a write, because an admission webhook may take 30 s. */
export const clusterWriteTimes = { timeout: "40s", settle: "50s" } as const;

/** Wraps `step` so that step names get a prefix. A run may use each name only once, but may need the same fragment more than once. */
export const prefixed = (step: Step, prefix: string): Step => ({
  ...step,
  read: (name, ...rest) => step.read(prefix + name, ...rest),
  run: (name, ...rest) => step.run(prefix + name, ...rest),
  act: (name, ...rest) => step.act(prefix + name, ...rest),
  until: (name, ...rest) => step.until(prefix + name, ...rest),
  approve: (name, ...rest) => step.approve(prefix + name, ...rest),
  sleep: (name, ...rest) => step.sleep(prefix + name, ...rest),
});

/**
 * Yields each machine with the work for a step that reads it. A run executes one step at a time, so each step's work also starts reading
 * the next machines, `atOnce` in total, and their steps use those results. A step that is replayed from the journal starts no reads, and a
 * step that is retried reads again. Reads that are still pending when the loop ends are aborted.
 */
export function* readAhead<Result>(
  machines: readonly string[],
  atOnce: number,
  read: (machine: string, signal: AbortSignal) => Promise<Result>,
): Generator<readonly [machine: string, work: (signal: AbortSignal) => Promise<Result>]> {
  const begun = new Map<string, { readonly answer: Promise<Result>; readonly stop: AbortController }>();
  const begin = (machine: string) => {
    const stop = new AbortController();
    const answer = read(machine, stop.signal);
    // The machine's own step throws the error.
    answer.catch(() => undefined);
    begun.set(machine, { answer, stop });
  };
  try {
    for (const [index, machine] of machines.entries()) {
      const work = (signal: AbortSignal) => {
        const early = begun.get(machine);
        begun.delete(machine);
        signal.addEventListener("abort", () => early?.stop.abort(signal.reason));
        const answer = early?.answer ?? read(machine, signal);
        for (const next of machines.slice(index + 1, index + atOnce)) if (!begun.has(next)) begin(next);
        return answer;
      };
      yield [machine, work];
    }
  } finally {
    for (const { stop } of begun.values()) stop.abort();
  }
}

/** Adds work to the probe of a wait. */
export type AdaptProbe = <Found>(probe: (signal: AbortSignal) => Promise<Found>) => (signal: AbortSignal) => Promise<Found>;

/** Waits until `obstacle` returns `null`. Returns the obstacle that remains after the timeout, or else `null`. */
export async function untilNoObstacle(
  names: { readonly wait: string; readonly why: string },
  obstacle: (signal: AbortSignal) => Promise<string | null>,
  within: Duration,
  step: Step,
  adapt: AdaptProbe = (probe) => probe,
): Promise<string | null> {
  const isClear = async (signal: AbortSignal): Promise<true> => {
    const why = await obstacle(signal);
    // Run listings show the message of this error as the reason for the wait.
    if (why !== null) throw new Error(why);
    return true;
  };
  if (await step.until(names.wait, adapt(isClear), { every: "5s", within, planned: true })) return null;
  return await step.read(names.why, (signal) => obstacle(signal).catch(explain));
}

/** Wraps an approval request so that it is also withdrawn when `test` returns a truthy value. `test` runs before the request's own test. */
export const alsoEndedBy = (test: Needless, question: BuiltinApproval): BuiltinApproval => ({
  ...question,
  needless: async (signal) => (await test(signal)) || question.needless(signal),
});

/** A condition that ends a wait early, and the steps that then fail the run. */
export interface FailIf {
  /** The wait's result in the journal. */
  readonly finding: string;
  isMet(signal: AbortSignal): Promise<boolean>;
  fail(): Promise<never>;
}

/** Like `step.until`, but checks `failIf` before each probe. */
export async function untilOrFail<Result extends StepResult>(
  failIf: FailIf | undefined,
  step: Step,
  ...[name, probe, options]: Parameters<typeof step.until<Result>>
): Promise<Result | undefined> {
  if (!failIf) return await step.until(name, probe, options);
  const checked = async (signal: AbortSignal) => ((await failIf.isMet(signal)) ? failIf.finding : await probe(signal));
  const found = await step.until<Result | string>(name, checked, options);
  return found === failIf.finding ? await failIf.fail() : (found as Result | undefined);
}

/** Changes an action before it is performed, for example by adding a condition. */
export type Adapt = (act: Act) => Act;

/** Wraps an action so that it sends nothing if `whyNot` gives a reason. Its outcome then has the code `not-needed`. */
export const unlessNeedless = (whyNot: (signal: AbortSignal) => Promise<string | null>, act: Act): Act => ({
  ...act,
  async before(signal) {
    const why = await whyNot(signal);
    return why === null ? (act.before ?? act.observe)(signal) : { is: "done", code: "not-needed", seen: why, isNeedless: true };
  },
});

/**
 * Throws `RefusedError` if the facts that an operator approved are no longer true. Any other error means that they cannot be checked now.
 */
export type Condition = (signal: AbortSignal) => Promise<unknown>;

/**
 * Wraps an action so that it ends the run, without sending anything, unless a condition holds. `before` is called again after every wait
 * for a guard, an approval or a slot, so the check is at most seconds old when the request is sent.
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

/**
 * The error that an action should throw. If an API refused the request before anything was done, this is a refusal that ends the run. A
 * retry would get the same answer, and a parked run would only block the machine.
 */
export function asRefusal(error: unknown): unknown {
  const isRefusal =
    error instanceof DeviceError && error.effect === "none" && ["LO_CLUSTER_REFUSED", "LO_TALOS_REFUSED"].includes(error.code);
  return isRefusal ? new RefusedError(explain(error), { cause: error }) : error;
}
