import { readdirSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { nearest } from "#adapters/inventory/mod.ts";
import {
  builtinEvents,
  type EventDefinition,
  type FunctionSpec,
  LightsoutError,
  leavesGateUnawaited,
  shadowsBuiltin,
  stableId,
} from "#events";
import baselineAccept from "#functions/baseline-accept.ts";
import batteryBack from "#functions/battery-back.ts";
import batteryOff from "#functions/battery-off.ts";
import bootstrap from "#functions/bootstrap.ts";
import check from "#functions/check.ts";
import coldStart from "#functions/cold-start.ts";
import { oldPortNames, withImpliedPorts } from "#functions/compat/deprecated.ts";
import componentUpgrade from "#functions/component-upgrade.ts";
import configApply from "#functions/config-apply.ts";
import configRollout from "#functions/config-rollout.ts";
import csrApprover from "#functions/csr-approver.ts";
import { portNames } from "#functions/define.ts";
import driftCheck from "#functions/drift-check.ts";
import driftRepair from "#functions/drift-repair.ts";
import drill from "#functions/drill.ts";
import drillEach from "#functions/drill-each.ts";
import etcdBootstrap from "#functions/etcd-bootstrap.ts";
import etcdRestore from "#functions/etcd-restore.ts";
import etcdSnapshot from "#functions/etcd-snapshot.ts";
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
import { type FunctionWithTraits, inheritedTraits } from "#functions/rules/traits.ts";
import scaleUp from "#functions/scale-up.ts";
import sleep from "#functions/sleep.ts";
import { builtinTitles } from "#functions/titles/mod.ts";
import upgrade from "#functions/upgrade.ts";
import wake from "#functions/wake.ts";
import type { Config } from "../schema/schema.ts";
import { createImporter } from "./function-files.ts";
import { readSources } from "./function-sources.ts";
import { triggerMistake } from "./function-triggers.ts";

const builtinFunctions: readonly FunctionSpec[] = [
  nodeLost,
  lateReturn,
  recover,
  recoverEach,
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

/**
 * Loads the built-in functions and those in the user's folder: the default export of every `.ts`, `.js` or `.mjs` file except tests. A
 * user's function replaces the built-in function with the same id. Throws `LO_FUNCTION` with the name of the file.
 */
export async function loadFunctions(folder: string | undefined): Promise<readonly FunctionSpec[]> {
  if (folder === undefined) return builtinFunctions;
  const importFile = createImporter(folder);
  const own: FunctionSpec[] = [];
  for (const file of readdirSync(folder)
    .filter((name) => /\.(ts|js|mjs)$/.test(name) && !/\.(test|d)\.\w+$/.test(name))
    .sort()) {
    const path = join(folder, file);
    const sources = readSources(path);
    const loaded = await importFile(path).catch((error: unknown) => {
      throw notLoaded(path, error);
    });
    const spec = (loaded as { default?: Partial<FunctionSpec> }).default;
    const [why, hint = ""] = mistakeIn(spec, own) ?? [];
    if (why) throw new LightsoutError("LO_FUNCTION", `${path}: ${why}`, { hint });
    const gatesEarly = !spec?.apiVersion && sources.some(leavesGateUnawaited);
    own.push({ ...withImpliedPorts(spec as FunctionSpec), file: path, digest: stableId(...sources), ...(gatesEarly && { gatesEarly }) });
  }
  return [...builtinFunctions.filter((builtin) => !own.some((spec) => spec.id === builtin.id)), ...own];
}

/** Why a file's default export cannot run beside the site's functions that were loaded before it. */
function mistakeIn(
  spec: Partial<FunctionSpec> | undefined,
  before: readonly FunctionSpec[],
): readonly [why: string, hint: string] | undefined {
  const { acts, handler, id, on, uses } = spec ?? {};
  if (typeof id !== "string" || typeof handler !== "function" || !on || !Array.isArray(acts))
    return ["its default export is not a Lightsout function", "Write export default defineFunction(…), or move shared code to a subfolder"];
  if (before.some((other) => other.id === id)) return [`the id "${id}" is used twice in this folder`, "Give it another id"];
  if (!Array.isArray(uses))
    return [`uses is ${JSON.stringify(uses)}, not a list of ports`, 'Write it like uses: ["inventory"], or uses: []'];
  const ofTrigger = triggerMistake({ acts, on }, before);
  if (ofTrigger) return ofTrigger;
  const isOwn = (event: EventDefinition): boolean => !builtinEvents.includes(event);
  const twin = isOwn(on) && before.find((other) => other.on.type === on.type && other.on !== on && isOwn(other.on));
  if (twin)
    return [`the event ${on.type} is defined twice, also for the function ${twin.id}`, "Define it once, in a subfolder, and import it"];
  const at = uses.findIndex((name) => !portNames.includes(name) && !oldPortNames.includes(name));
  if (at < 0) return undefined;
  const [similar] = nearest(String(uses[at]), portNames);
  return [
    `uses lists ${JSON.stringify(uses[at])}, which is not a port`,
    similar ? `Did you mean ${similar}?` : `Ports: ${portNames.join(", ")}`,
  ];
}

/** What to do about the errors that Node reports for code that a compiler accepts. */
const loadHints: readonly (readonly [RegExp, string])[] = [
  [/outside a module/, 'Set "type": "module" in the nearest package.json'],
  [/does not provide an export/, "Check the name. If it is a type, import it with `import type`"],
  [/ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX/, "Node.js only strips types: do not use enums, namespaces or parameter properties"],
  [
    /ERR_MODULE_NOT_FOUND/,
    "Include the file extension in local imports (./shared/link.ts), and install other packages in the parent folder",
  ],
];

/** Names the line of the file, which Node puts only into the error's stack. */
function notLoaded(path: string, cause: unknown): LightsoutError {
  const stack = (cause instanceof Error && cause.stack) || "";
  const after = stack.split(pathToFileURL(path).href)[1] ?? stack.split(path)[1] ?? "";
  const line = /^(?:\?at=[\d.]+)?(:\d+)/.exec(after)?.[1] ?? "";
  const hint = loadHints.find(([pattern]) => pattern.test(String(cause)))?.[1] ?? "Correct the file, or move it out of the folder";
  return new LightsoutError("LO_FUNCTION", `${path}${line}: cannot be loaded: ${String(cause)}`, { hint, cause });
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
