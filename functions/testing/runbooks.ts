// The built-in runbooks as they run beside a site's function in a test.
import {
  createRuns,
  type EventDefinition,
  type FunctionSpec,
  functionsIn,
  journalSubject,
  type RuntimeContext,
  type StoredCloudEvent,
} from "#events";
import { builtinFunctions } from "../builtin.ts";
import machineReboot from "../power/machine-reboot.ts";
import powerCycle from "../power/power-cycle.ts";
import powerOff from "../power/power-off.ts";
import powerOn from "../power/power-on.ts";
import { createCapacity } from "../scaling/planner/capacity.ts";
import scaleUp from "../scaling/scale-up.ts";
import sleep from "../scaling/sleep.ts";
import wake from "../scaling/wake.ts";
import type { Ports } from "../shared/define/define.ts";
import { createChildRuns } from "../shared/fleet/child-runs.ts";
import { createScaleRecords } from "../shared/records/scaling.ts";
import type { Policy, Scale } from "../shared/rules/policy.ts";
import { acceptingOlderPorts } from "./older-ports.ts";

const powerRunbooks = [powerCycle, machineReboot, powerOff, powerOn, wake];
const otherRunbooks = builtinFunctions.filter((runbook) => !powerRunbooks.includes(runbook));

/** Gives the runbooks access to their worker. A test creates its ports before the worker, and `crashEverywhere` has several workers. */
export const shareRuntime = (runtime: RuntimeContext): void => void Object.assign(runtime.ports, { testRuntime: runtime });

const onRequest: Scale = { minAt: () => 0, idle: "10m", airing: "30d", drain: false, node: "delete", by: "lightsout" };

/** Lets every pool scale, unless the test has chosen pools. */
function withScaling({ inventory, policy }: Ports): Policy {
  return policy.scale.size > 0 ? policy : { ...policy, scale: new Map(inventory.machines().map(({ pool }) => [pool, onRequest])) };
}

/** Replaces the ports that the fake world cannot provide, because they read the worker's store. */
function withWorkerPorts(ports: Ports, runtime: RuntimeContext): Ports {
  const { clock, site, store } = runtime;
  const functionOf = (event: EventDefinition) => builtinFunctions.find(({ on }) => on === event) as FunctionSpec;
  const childRuns = createChildRuns({ site, store, runs: createRuns(store), functionOf, now: () => clock.now() });
  const capacity = createCapacity({ runtime, ports: { ...ports, childRuns }, stopFile: () => undefined }, { needsDrills: false });
  return { ...ports, childRuns, capacity };
}

/** On a site, the scaler removes the record of a planned wake when its machine serves. The record would keep the machine awake. */
async function forgetPlannedWake(machine: string, { store }: RuntimeContext): Promise<void> {
  const records = createScaleRecords(store);
  const planned = (await records.wakes()).value[machine];
  if (planned) await records.changeWake(machine, planned.run, () => undefined);
}

/** The same runbook, with the ports of its worker. A power runbook keeps the test's own ports, unless a machine was put to sleep. */
export function onTestWorker(runbook: FunctionSpec): FunctionSpec {
  const spec = acceptingOlderPorts(runbook);
  const handler: FunctionSpec["handler"] = async (context) => {
    const given: Ports & { readonly testRuntime: RuntimeContext } = context.ports;
    const { testRuntime: runtime } = given;
    const scales = runbook === scaleUp || (await runtime.store.log.subjects("journal", journalSubject(sleep.id, "*"))).length > 0;
    if (!scales && powerRunbooks.includes(runbook)) return await spec.handler(context);
    const ports = withWorkerPorts(scales ? { ...given, policy: withScaling(given) } : given, runtime);
    if (runbook === sleep) await forgetPlannedWake(context.event.subject, runtime);
    // On a site, the scaler keeps this watch open.
    const stopWatching = scales ? await ports.scheduling.watch(() => undefined) : undefined;
    try {
      return await spec.handler({ ...context, ports: ports as never });
    } finally {
      await stopWatching?.();
    }
  };
  return { ...spec, uses: [...spec.uses, "testRuntime"], handler };
}

/**
 * Adds the runbooks that `step.invoke` and the power steps start. Tests that were written for earlier releases expect other emitted events
 * to start no run. So only the power runbooks start for `step.emit`, and functions of an older API version get no runbooks.
 */
export function withRunbooks(spec: FunctionSpec, others: readonly FunctionSpec[] = []): readonly FunctionSpec[] {
  if (spec.apiVersion !== 2) return others;
  const given = [spec, ...others];
  const power = powerRunbooks.filter((runbook) => !given.some(({ id, on }) => id === runbook.id || on === runbook.on));
  const invocable = otherRunbooks.filter((runbook) => !given.some(({ id }) => id === runbook.id));
  const startsFor = (event: StoredCloudEvent): boolean =>
    event.lsinvoked !== undefined || invocable.some(({ id }) => id === functionsIn(event).at(-1));
  return [...others, ...power.map(onTestWorker), ...invocable.map((runbook) => ({ ...onTestWorker(runbook), startsFor }))];
}
