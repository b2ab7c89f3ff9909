import type { Readiness } from "#adapters/operator/port.ts";
import { createPause, type FleetPicture, type Guard, type RuntimeContext } from "#events";
import type { MachineFacts } from "../fleet/status.ts";
import { type FleetSources, viewFleet } from "../operator/fleet-view.ts";
import { createObjections } from "../operator/objections.ts";
import { readShownFacts } from "../operator/shown-facts.ts";
import { createPrediction } from "./predict.ts";

/** The fleet, and the guards that would judge its recoveries. */
export interface SurveySources extends FleetSources {
  readonly guardsOver: (sources: FleetSources) => readonly Guard[];
}

/** One machine with its readiness. */
export interface Surveyed {
  readonly facts: MachineFacts;
  readonly readiness: Readiness;
}

/** How many machines are judged at the same time. */
const atOnce = 25;

/** Predicts the recovery of every machine from the fleet picture. It asks no BMC. */
export async function surveyReadiness(sources: SurveySources): Promise<Surveyed[]> {
  const machines = sources.ports.inventory.machines();
  const names = machines.map(({ name }) => name);
  const look = await viewFleet(sources, names);
  const factsOf = await readShownFacts(sources, look);
  const objectionsTo = createObjections(look, sources.guardsOver(look), "recovery");
  const predict = createPrediction(look);
  const judge = async (facts: MachineFacts): Promise<Surveyed> => ({
    facts,
    readiness: await predict(facts, await objectionsTo(facts.machine)),
  });
  const pause = createPause();
  const surveyed: Surveyed[] = [];
  for (let at = 0; at < machines.length; at += atOnce) {
    // An act must not wait for thousands of machines.
    if (at > 0) await pause();
    surveyed.push(...(await Promise.all(machines.slice(at, at + atOnce).map((machine) => judge(factsOf(machine))))));
  }
  return surveyed;
}

type Instance = Pick<RuntimeContext, "clock" | "picture">;

/** By instance. Not a field of `RuntimeContext`, because that type is public. */
const lastSurveys = new WeakMap<FleetPicture, { readonly at: number; readonly byMachine: ReadonlyMap<string, Readiness> }>();
const staleMs = 10 * 60_000;
const stale: Readiness = { state: "unknown", code: "stale", reason: "its readiness has not been checked recently" };

/** Keeps a survey in memory for the metrics and the dashboard, which are read too often to make their own. */
export function keepSurvey({ clock, picture }: Instance, surveyed: readonly Surveyed[]): void {
  lastSurveys.set(picture, {
    at: clock.mono(),
    byMachine: new Map(surveyed.map(({ facts, readiness }) => [facts.machine.name, readiness])),
  });
}

/** The readiness of a machine at the last survey; `undefined` if this instance makes none. */
export function lastReadiness({ clock, picture }: Instance, machine: string): Readiness | undefined {
  const last = lastSurveys.get(picture);
  return last && ((clock.mono() - last.at < staleMs && last.byMachine.get(machine)) || stale);
}
