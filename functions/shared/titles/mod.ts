import { type Entry, isObject, type StepTitles } from "#events";
import { drillOrderStep } from "../rules/journals.ts";
import { firmwareTitles } from "./firmware.ts";
import { installTitles } from "./install.ts";
import { powerTitles } from "./power.ts";
import { recoveryTitles } from "./recovery.ts";
import { repairTitles } from "./repair.ts";
import { runtimeTitles } from "./runtime.ts";
import { scalingTitles } from "./scaling.ts";
import { serviceTitles } from "./service.ts";
import { createTitleLookup, ownTitle, type TitleTable } from "./table.ts";
import { upgradeTitles } from "./upgrade.ts";

export const titleTables: readonly TitleTable[] = [
  runtimeTitles,
  serviceTitles,
  powerTitles,
  recoveryTitles,
  repairTitles,
  installTitles,
  upgradeTitles,
  firmwareTitles,
  scalingTitles,
];

// The tables are searched alone first, because a variant could otherwise take a part of a listed name for a title.
const [listed, unlisted] = [createTitleLookup(titleTables), createTitleLookup(titleTables, ownTitle)];
const lookUp: StepTitles = (step, journal) => listed(step, journal) ?? unlisted(step, journal);

/** The position of each machine in a drill plan. Each plan is indexed only once, because it may have thousands of machines. */
const positions = new WeakMap<readonly unknown[], ReadonlyMap<string, number>>();

/** For a step that waits for one of several drills, returns the position of that drill, such as `1 of 4`. */
function drillPosition(step: string, journal: readonly Entry[]): string | undefined {
  const machine = /^drill (\S+): its end/.exec(step)?.[1];
  if (machine === undefined) return undefined;
  const plan = journal.find((entry) => entry.is === "done" && entry.step === drillOrderStep);
  const order: unknown = plan?.is === "done" && isObject(plan.result) && Reflect.get(plan.result, "order");
  if (!Array.isArray(order)) return undefined;
  if (!positions.has(order)) positions.set(order, new Map(order.map((one, index) => [one?.machine, index + 1])));
  const position = positions.get(order)?.get(machine);
  return position === undefined ? undefined : `${position} of ${order.length}`;
}

/** The titles of the built-in functions' steps. No handler uses them, so changing a title needs no new revision. */
export const builtinTitles: StepTitles = (step, journal = []) => {
  const found = lookUp(step, journal);
  const position = found && drillPosition(step, journal);
  return found && position ? { ...found, title: `${found.title} (${position})` } : found;
};

/** The title of a built-in step that a run has yet to reach. */
export const titleOf = (step: string): string => lookUp(step)?.title ?? step;
