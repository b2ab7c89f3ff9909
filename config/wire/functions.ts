import { type EventDefinition, type FunctionSpec, LightsoutError, shadowsBuiltin } from "#events";
import baselineAccept from "#functions/baseline-accept.ts";
import batteryBack from "#functions/battery-back.ts";
import batteryOff from "#functions/battery-off.ts";
import bootstrap from "#functions/bootstrap.ts";
import check from "#functions/check.ts";
import coldStart from "#functions/cold-start.ts";
import componentUpgrade from "#functions/component-upgrade.ts";
import configApply from "#functions/config-apply.ts";
import configRollout from "#functions/config-rollout.ts";
import controlPlaneLost from "#functions/control-plane-lost.ts";
import csrApprover from "#functions/csr-approver.ts";
import driftCheck from "#functions/drift-check.ts";
import driftRepair from "#functions/drift-repair.ts";
import drill from "#functions/drill.ts";
import drillEach from "#functions/drill-each.ts";
import endEviction from "#functions/end-eviction.ts";
import etcdBootstrap from "#functions/etcd-bootstrap.ts";
import etcdRestore from "#functions/etcd-restore.ts";
import etcdSnapshot from "#functions/etcd-snapshot.ts";
import evictEarly from "#functions/evict-early.ts";
import firmwareRollout from "#functions/firmware-rollout.ts";
import firmwareUpdate from "#functions/firmware-update.ts";
import gpuDismiss from "#functions/gpu-dismiss.ts";
import gpuFault from "#functions/gpu-fault.ts";
import gpuRelease from "#functions/gpu-release.ts";
import gpuRepair from "#functions/gpu-repair.ts";
import gpuRepairNow from "#functions/gpu-repair-now.ts";
import install from "#functions/install.ts";
import kubernetesUpgrade from "#functions/kubernetes-upgrade.ts";
import lateReturn from "#functions/late-return.ts";
import machineReboot from "#functions/machine-reboot.ts";
import nodeLost from "#functions/node-lost.ts";
import powerCycle from "#functions/power-cycle.ts";
import powerOff from "#functions/power-off.ts";
import powerOn from "#functions/power-on.ts";
import quorumLost from "#functions/quorum-lost.ts";
import rebootRequest from "#functions/reboot-request.ts";
import rebuild from "#functions/rebuild.ts";
import recover from "#functions/recover.ts";
import recoverEach from "#functions/recover-each.ts";
import remove from "#functions/remove.ts";
import repair from "#functions/repair.ts";
import repairNow from "#functions/repair-now.ts";
import restartBmc from "#functions/restart-bmc.ts";
import revive from "#functions/revive.ts";
import rollout from "#functions/rollout.ts";
import { type FunctionWithTraits, inheritedTraits, operationsOf } from "#functions/rules/traits.ts";
import scaleUp from "#functions/scale-up.ts";
import sleep from "#functions/sleep.ts";
import { builtinTitles } from "#functions/titles/mod.ts";
import untaint from "#functions/untaint.ts";
import upgrade from "#functions/upgrade.ts";
import wake from "#functions/wake.ts";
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
  { guards, machines }: Pick<Config, "guards" | "machines">,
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
