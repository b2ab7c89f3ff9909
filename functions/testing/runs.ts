import type { FunctionSpec } from "#events";
import * as core from "#events/testing/mod.ts";
import machineReboot from "../power/machine-reboot.ts";
import powerCycle from "../power/power-cycle.ts";
import powerOff from "../power/power-off.ts";
import powerOn from "../power/power-on.ts";
import wake from "../scaling/wake.ts";
import { isRunbook } from "../shared/rules/traits.ts";
import { acceptingOlderPorts } from "./older-ports.ts";

/**
 * Adds the runbooks that steps such as `step.restart` start. Functions of an older API version get none, because their tests expect emitted
 * events to start no run.
 */
function withRunbooks(spec: FunctionSpec, others: readonly FunctionSpec[] = []): readonly FunctionSpec[] {
  if (spec.apiVersion !== 2) return others;
  const isMissing = (runbook: FunctionSpec): boolean => ![spec, ...others].some(({ id, on }) => id === runbook.id || on === runbook.on);
  return [...others, ...[powerCycle, machineReboot, powerOff, powerOn, wake].filter(isMissing).map(acceptingOlderPorts)];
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
export const testRun: typeof core.testRun = async (spec, options) => {
  const run = await core.testRun(withTimeBetweenReplays(asTested(spec)), { ...options, others: withRunbooks(spec, options.others) });
  for (const warning of run.warnings) process.emitWarning(warning, "LightsoutWarning");
  return run;
};

/**
 * Runs a function once for every point at which Lightsout can crash, and lets another instance take over. `check` gets each result.
 * @example
 * await crashEverywhere(nicStuck, scenario, ({ world }) => assert.equal(world.machine("worker-01").did.on, 1));
 */
export const crashEverywhere: typeof core.crashEverywhere = (spec, scenario, check, options) =>
  core.crashEverywhere(asTested(spec), { ...scenario, others: withRunbooks(spec, scenario.others) }, check, options);
