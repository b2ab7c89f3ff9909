import { type EventDefinition, type FunctionSpec, LightsoutError, shadowsBuiltin } from "#events";
import controlPlaneLost from "#functions/control-plane/control-plane-lost.ts";
import csrApprover from "#functions/control-plane/csr-approver.ts";
import etcdSnapshot from "#functions/control-plane/etcd-snapshot.ts";
import quorumLost from "#functions/control-plane/quorum-lost.ts";
import driftCheck from "#functions/drift/drift-check.ts";
import driftRepair from "#functions/drift/drift-repair.ts";
import firmwareRollout from "#functions/firmware/firmware-rollout.ts";
import firmwareUpdate from "#functions/firmware/firmware-update.ts";
import gpuDismiss from "#functions/gpus/gpu-dismiss.ts";
import gpuFault from "#functions/gpus/gpu-fault.ts";
import gpuRelease from "#functions/gpus/gpu-release.ts";
import gpuRepair from "#functions/gpus/gpu-repair.ts";
import gpuRepairNow from "#functions/gpus/gpu-repair-now.ts";
import rebootRequest from "#functions/gpus/reboot-request.ts";
import bootstrap from "#functions/install/bootstrap.ts";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import install from "#functions/install/install.ts";
import rebuild from "#functions/install/rebuild.ts";
import remove from "#functions/install/remove.ts";
import drill from "#functions/power/drill.ts";
import drillEach from "#functions/power/drill-each.ts";
import machineReboot from "#functions/power/machine-reboot.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import restartBmc from "#functions/power/restart-bmc.ts";
import endEviction from "#functions/recovery/end-eviction.ts";
import evictEarly from "#functions/recovery/evict-early.ts";
import lateReturn from "#functions/recovery/late-return.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import recover from "#functions/recovery/recover.ts";
import recoverEach from "#functions/recovery/recover-each.ts";
import revive from "#functions/recovery/revive.ts";
import untaint from "#functions/recovery/untaint.ts";
import baselineAccept from "#functions/repair/baseline-accept.ts";
import check from "#functions/repair/check.ts";
import repair from "#functions/repair/repair.ts";
import repairNow from "#functions/repair/repair-now.ts";
import scaleUp from "#functions/scaling/scale-up.ts";
import sleep from "#functions/scaling/sleep.ts";
import wake from "#functions/scaling/wake.ts";
import { type FunctionWithTraits, inheritedTraits, operationsOf } from "#functions/shared/rules/traits.ts";
import { builtinTitles } from "#functions/shared/titles/mod.ts";
import componentUpgrade from "#functions/upgrade/component-upgrade.ts";
import configApply from "#functions/upgrade/config-apply.ts";
import configRollout from "#functions/upgrade/config-rollout.ts";
import kubernetesUpgrade from "#functions/upgrade/kubernetes-upgrade.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import batteryBack from "#functions/ups/battery-back.ts";
import batteryOff from "#functions/ups/battery-off.ts";
import coldStart from "#functions/ups/cold-start.ts";
import type { Config } from "../schema/schema.ts";
import { createFunctionLoader, functionFiles } from "./function-files.ts";

export const builtinFunctions: readonly FunctionSpec[] = [
  nodeLost,
  lateReturn,
  untaint,
  evictEarly,
  endEviction,
  recover,
  recoverEach,
  quorumLost,
  controlPlaneLost,
  repair,
  repairNow,
  gpuRepair,
  gpuRepairNow,
  gpuRelease,
  rebootRequest,
  powerOn,
  powerOff,
  powerCycle,
  machineReboot,
  drill,
  drillEach,
  check,
  restartBmc,
  revive,
  coldStart,
  batteryOff,
  batteryBack,
  scaleUp,
  wake,
  sleep,
  rebuild,
  remove,
  install,
  bootstrap,
  etcdBootstrap,
  etcdSnapshot,
  etcdRestore,
  upgrade,
  rollout,
  configRollout,
  firmwareRollout,
  firmwareUpdate,
  configApply,
  kubernetesUpgrade,
  componentUpgrade,
  driftCheck,
  driftRepair,
  csrApprover,
  gpuFault,
  gpuDismiss,
  baselineAccept,
];

/** Whether a function is built in. Compares handlers, because a site's own function may have the same id. */
export const isBuiltin = ({ handler }: FunctionSpec): boolean => builtinFunctions.some((builtin) => builtin.handler === handler);

/** These include runbooks whose id a site's function has taken, because the audit log may still have their runs. */
export const builtinOperations = operationsOf(builtinFunctions);

/** The built-in functions and the site's. A site's function replaces the built-in function with the same id. */
export const withOwnFunctions = (own: readonly FunctionSpec[]): readonly FunctionSpec[] => [
  ...builtinFunctions.filter((builtin) => !own.some((spec) => spec.id === builtin.id)),
  ...own,
];

/** Loads the functions of a folder into this process, which a server must not do. Throws `LO_FUNCTION` with the name of the file. */
export async function loadFunctions(folder: string | undefined): Promise<readonly FunctionSpec[]> {
  if (folder === undefined) return builtinFunctions;
  const loadFile = createFunctionLoader(folder);
  const own: FunctionSpec[] = [];
  for (const file of functionFiles(folder)) own.push(await loadFile(file));
  return withOwnFunctions(own);
}

/**
 * Applies the configured budgets. The default budget for the fleet is 4 recoveries in 24 hours, or 2 % of the
 * machines if that is more. It also marks the site's own functions and gives them their traits. A second call changes nothing.
 */
export function withBudgets(
  functions: readonly FunctionSpec[],
  { guards, machines }: { readonly guards: Pick<Config["guards"], "budget">; readonly machines: readonly unknown[] },
): readonly FunctionSpec[] {
  const { perMachine, fleet = `${Math.max(4, Math.floor(machines.length / 50))}/24h` } = guards.budget;
  const budget = { perMachine, fleet };
  return functions.map((spec): FunctionWithTraits => {
    if (spec.budget) return spec;
    if (isBuiltin(spec)) return { ...spec, apiVersion: 2, titles: builtinTitles, budget, limit: spec.limit && budget };
    const replaces = builtinFunctions.some(({ id, on }) => id === spec.id && on === spec.on);
    return { ...spec, budget, own: replaces ? "replacement" : "added", traits: inheritedTraits(spec, builtinFunctions) };
  });
}

/** The built-in events and functions whose names the site's own functions have taken, such as `the event gpu-fault`. */
export function shadowedBy(functions: readonly FunctionSpec[]): string[] {
  const own = functions.filter((spec) => !isBuiltin(spec));
  const ids = own.filter(({ id }) => builtinFunctions.some((builtin) => builtin.id === id)).map(({ id }) => `the function ${id}`);
  return [...new Set([...ids, ...own.filter(({ on }) => shadowsBuiltin(on)).map(({ on }) => `the event ${on.type}`)])];
}

/** Returns the function that handles an event. Throws `LO_FUNCTION` if there is none. */
export const functionFor =
  (functions: readonly FunctionSpec[]) =>
  (event: EventDefinition): FunctionSpec => {
    const found = functions.find((spec) => spec.on === event);
    if (found) return found;
    throw new LightsoutError("LO_FUNCTION", `no function listens to ${event.type}`, { hint: "Check your functions folder" });
  };
