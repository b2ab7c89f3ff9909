import { allMachines } from "#adapters/inventory/port.ts";
import type { Readiness } from "#adapters/operator/port.ts";
import { type FleetPicture, type Guard, mapInSlices, type RuntimeContext } from "#events";
import { type MachineFacts, shouldServe } from "../../shared/fleet/status.ts";
import { needsForcedDrill } from "../../shared/rules/drill.ts";
import { takesItsPods } from "../../shared/rules/out-for-repair.ts";
import { type FleetSources, viewFleet } from "../fleet-view.ts";
import { createObjections } from "../objections.ts";
import { readShownFacts } from "../shown-facts.ts";
import type { VerdictCache } from "../verdict-cache.ts";
import { readinessFor } from "./classify.ts";
import { createPrediction } from "./predict.ts";

/** The fleet, and the guards that would judge its recoveries. */
export interface SurveySources extends FleetSources {
  readonly guardsOver: (sources: FleetSources) => readonly Guard[];
  /** Keeps verdicts from one survey to the next. */
  readonly cache?: VerdictCache;
}

/** One machine with its readiness. */
export interface Surveyed {
  readonly facts: MachineFacts;
  readonly readiness: Readiness;
  /** Set if the machine's drill is no longer valid, and the next drill must force the machine off. */
  readonly needsForcedDrill?: boolean;
}

/** Whether a machine is in service and would not be recovered automatically, for whatever reason. */
export const servesUnprotected = ({ facts, readiness }: Surveyed): boolean =>
  readiness.state !== "recover" && takesItsPods(facts.node) && shouldServe(facts);

/** Predicts the recovery of every machine from the fleet picture. It asks no BMC. */
export async function surveyReadiness(sources: SurveySources): Promise<Surveyed[]> {
  const machines = allMachines(sources.ports.inventory);
  const names = machines.map(({ name }) => name);
  const look = await viewFleet(sources, names);
  const factsOf = await readShownFacts(sources, look);
  const guards = sources.guardsOver(look);
  const recall = await sources.cache?.(look, guards, "recovery");
  const objectionsTo = createObjections(look, guards, "recovery");
  const predict = createPrediction(look);
  return mapInSlices(sources.runtime.clock, machines, async (machine) => {
    const facts = factsOf(machine);
    const judge = async () => ({ objections: await objectionsTo(machine) });
    const { objections } = await (recall?.(facts, judge) ?? judge());
    const readiness = await predict(facts, objections);
    if (readiness.code !== "drill-lapsed") return { facts, readiness };
    return { facts, readiness, needsForcedDrill: needsForcedDrill(machine, await look.runtime.settings.drill(machine.name)) };
  });
}

type Instance = Pick<RuntimeContext, "clock" | "picture">;

/** The last survey of each Lightsout instance. This is not a field of `RuntimeContext`, because that type is public. */
const lastSurveys = new WeakMap<FleetPicture, { readonly at: number; readonly byMachine: ReadonlyMap<string, Readiness> }>();
const staleMs = 10 * 60_000;
const stale = readinessFor({ state: "unknown", key: "stale", reason: "its readiness has not been checked recently" });

/** Keeps a survey in memory for the metrics and the dashboard, which are read too often to run a survey each time. */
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
