import { type FunctionSpec, type Guard, LightsoutError, type Office } from "#events";
import * as core from "#events/testing/mod.ts";
import sleep from "../scaling/sleep.ts";
import { isRunbook } from "../shared/rules/traits.ts";
import { onTestWorker, shareRuntime, withRunbooks } from "./runbooks.ts";

/** The options of `testRun`. */
export interface TestRunOptions extends core.TestRunOptions {
  /** Machines that are put to sleep before the run, so that `step.wake` or a scale-up can wake them. */
  readonly asleep?: readonly string[];
}

type Guards<Rest extends unknown[]> = (runtime: Office, ...rest: Rest) => readonly Guard[];

/** The same guards. A worker asks for them once, while it is created, which is the moment to share its runtime. */
const sharingRuntime =
  <Rest extends unknown[]>(guards: readonly Guard[] | Guards<Rest> = []): Guards<Rest> =>
  (runtime, ...rest) => {
    shareRuntime(runtime);
    return typeof guards === "function" ? guards(runtime, ...rest) : guards;
  };

/** Runs the runbook `sleep` for each machine in `asleep`, and returns the store and the time with which the test continues. */
async function putToSleep({ asleep = [], ports, store, time }: TestRunOptions): Promise<Pick<TestRunOptions, "store" | "time">> {
  let shared = { ...(store && { store }), ...(time && { time }) };
  for (const machine of asleep) {
    const data = { machine, drain: true };
    const run = await core.testRun(onTestWorker(sleep), { ...shared, data, ports, guards: sharingRuntime(), replay: false });
    if (run.status !== "ok")
      throw new LightsoutError("LO_FUNCTION", `The test cannot put ${machine} to sleep: ${run.reason}`, {
        hint: "List only running workers of the fake world in asleep",
      });
    shared = { store: run.store, time: run.time };
  }
  return shared;
}

/** Marks a site's function as tested, so that its restarts follow the same rules in a test as in production. */
const asTested = (spec: FunctionSpec): FunctionSpec =>
  spec.apiVersion === 2 && !spec.own && !isRunbook(spec) ? { ...spec, isTested: true } : spec;

/**
 * Lets a millisecond of real time pass before each replay, so that code that depends on `Date.now()` gets a different value, as it would in
 * production.
 */
function withTimeBetweenReplays(spec: FunctionSpec): FunctionSpec {
  if (!spec.declaration) return spec;
  const unchanging = new Int32Array(new SharedArrayBuffer(4));
  return {
    ...spec,
    handler(context) {
      // Block the thread instead of using a timer: a timer would let fake time advance, and a test may have replaced the timers.
      Atomics.wait(unchanging, 0, 0, 1);
      return spec.handler(context);
    },
  };
}

/**
 * Runs one function for one event on the production runtime, with a store in memory and fake time. The result's `warnings` lists
 * mistakes that did not stop the function. They are also printed.
 * @example
 * const { status, messages } = await testRun(nicStuck, { data: { machine: "worker-01" }, ports: { ...world.ports }, time });
 */
export const testRun = async (spec: FunctionSpec, options: TestRunOptions): Promise<core.TestRun> => {
  const run = await core.testRun(withTimeBetweenReplays(asTested(spec)), {
    ...options,
    ...(options.asleep && (await putToSleep(options))),
    guards: sharingRuntime(options.guards),
    others: withRunbooks(spec, options.others),
  });
  for (const warning of run.warnings) process.emitWarning(warning, "LightsoutWarning");
  return run;
};

/**
 * Runs a function once for every point at which Lightsout can crash, and lets another instance take over. `check` gets each result.
 * @example
 * await crashEverywhere(nicStuck, scenario, ({ world }) => assert.equal(world.machine("worker-01").did.on, 1));
 */
export const crashEverywhere: typeof core.crashEverywhere = (spec, scenario, check, options) =>
  core.crashEverywhere(
    asTested(spec),
    { ...scenario, guards: sharingRuntime(scenario.guards), others: withRunbooks(spec, scenario.others) },
    check,
    options,
  );
