import type { FunctionSpec } from "#events";
import * as core from "../../events/testing/mod.ts";
import machineReboot from "../machine-reboot.ts";
import powerCycle from "../power-cycle.ts";
import powerOff from "../power-off.ts";
import powerOn from "../power-on.ts";
import { isRunbook } from "../rules/traits.ts";
import wake from "../wake.ts";
import { acceptingOlderPorts } from "./older-ports.ts";

/** Adds the runbooks that steps such as `step.restart` start. Tests of older functions expect that the events which they emit start nothing. */
function withRunbooks(spec: FunctionSpec, others: readonly FunctionSpec[] = []): readonly FunctionSpec[] {
  if (spec.apiVersion !== 2) return others;
  const isMissing = (runbook: FunctionSpec): boolean => ![spec, ...others].some(({ id, on }) => id === runbook.id || on === runbook.on);
  return [...others, ...[powerCycle, machineReboot, powerOff, powerOn, wake].filter(isMissing).map(acceptingOlderPorts)];
}

/** The restarts of a site's function follow the same rules as on a site. */
const asTested = (spec: FunctionSpec): FunctionSpec =>
  spec.apiVersion === 2 && !spec.own && !isRunbook(spec) ? { ...spec, isTested: true } : spec;

/**
 * Runs one function for one event on the production runtime, with a store in memory and fake time.
 * @example
 * const { status, messages } = await testRun(nicStuck, { data: { machine: "worker-01" }, ports: { ...world.ports }, time });
 */
export const testRun: typeof core.testRun = (spec, options) =>
  core.testRun(asTested(spec), { ...options, others: withRunbooks(spec, options.others) });

/**
 * Runs a function once for every point at which Lightsout can crash, and lets another instance take over. `check` gets each result.
 * @example
 * await crashEverywhere(nicStuck, scenario, ({ world }) => assert.equal(world.machine("worker-01").did.on, 1));
 */
export const crashEverywhere: typeof core.crashEverywhere = (spec, scenario, check, options) =>
  core.crashEverywhere(asTested(spec), { ...scenario, others: withRunbooks(spec, scenario.others) }, check, options);
