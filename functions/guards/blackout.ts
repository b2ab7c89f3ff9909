import type { Inventory } from "#adapters/inventory/port.ts";
import { type ActIntent, nodeLost, offSince, powerRecord, type RuntimeContext } from "#events";
import { blackoutRecord, isDownInBlackout } from "../shared/records/blackout.ts";
import { staysOffAfter } from "../shared/rules/blackout.ts";
import { allow, type BuiltinGuard, withAdaptedChecks } from "../shared/rules/verdict.ts";

type Sources = Pick<RuntimeContext, "clock" | "incidents" | "store"> & { readonly inventory: Inventory };

/**
 * Whether the action begins to fence a machine that has stayed off after a blackout. That touches no power, because the built-in recovery
 * then waits for a cold start. Any other function might power the machine on.
 */
async function onlyFences({ function: spec, machine, verb }: ActIntent, { clock, inventory, store }: Sources): Promise<boolean> {
  if (verb !== "cordon" || spec.on !== nodeLost || spec.own || inventory.machine(machine).foundOff === "power-on") return false;
  const blackout = await blackoutRecord.get(store);
  return blackout !== undefined && staysOffAfter(blackout, await powerRecord.get(store, machine), clock.now());
}

/** Skips the guards that look for a common cause of several failures, if the cause is a blackout and the machine is only fenced. */
export function unlessBlackoutExplains(guard: BuiltinGuard, sources: Sources): BuiltinGuard {
  if (guard.name !== "burst" && guard.name !== "repeat") return guard;
  const explained = allow("the site lost power, and the machine is only fenced");
  return withAdaptedChecks(guard, (check) => async (intent) => ((await onlyFences(intent, sources)) ? explained : check(intent)));
}

/** The guards that may ask for approval of a fence. They reserve nothing, so they can be consulted twice. */
const askers: readonly string[] = ["trust", "pet", "maintenance", "again"];

/**
 * Whether a blackout holds back this action of a recovery. A fence that needs approval waits too, so that operators get one problem
 * instead of a request for each machine.
 */
export async function waitsForColdStart(intent: ActIntent, guards: readonly BuiltinGuard[], sources: Sources): Promise<boolean> {
  const { clock, incidents, inventory, store } = sources;
  const { machine } = intent;
  if (!(await isDownInBlackout(store, machine, clock.now()))) return false;
  if (inventory.machine(machine).foundOff === "power-on") return !(await offSince(store, machine));
  if (!(await onlyFences(intent, sources)) || (await incidents.of(machine))?.doubt !== undefined) return true;
  const answers = await Promise.all(guards.filter(({ name }) => askers.includes(name)).map((guard) => guard.check(intent)));
  return answers.some(({ says }) => says === "ask");
}
