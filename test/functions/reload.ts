import { onTestFinished } from "vitest";
import { createWorker, type EventDefinition, type FunctionSpec } from "#events";
import { createRuns } from "#events/runs/runs.ts";
import { createSettings } from "#events/state/settings.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import { createChildRuns } from "#functions/shared/fleet/child-runs.ts";
import { createDrills } from "#functions/shared/fleet/drills.ts";
import { createHistory } from "#functions/shared/fleet/history.ts";
import { createRestrictions } from "#functions/shared/fleet/restrictions.ts";
import { createPrecedence } from "#functions/shared/rules/precedence.ts";
import { guardsOf, type Rig } from "./rig.ts";

/**
 * What a reload of lightsout.yaml does: a second worker with the configuration that is declared now takes every run over from the first
 * one, which stops.
 */
export async function reload(rig: Rig, functions: readonly FunctionSpec[]): Promise<void> {
  const { runtime, clock, world } = rig;
  const { store } = runtime;
  const functionOf = ({ type }: EventDefinition) => functions.find((spec) => spec.on.type === type) ?? { id: type };
  const ports: Ports = {
    ...world.ports,
    drills: createDrills(createSettings(store), clock),
    restrictions: createRestrictions({ store, inventory: world.ports.inventory, now: () => clock.now() }),
    history: createHistory(store, () => clock.now()),
    childRuns: createChildRuns({ site: "test", runs: createRuns(store), store, functionOf, now: () => clock.now() }),
  };
  const worker = createWorker({
    ...{ site: "test", store, clock, functions, ports: { ...ports }, precedence: createPrecedence(functions) },
    guards: ({ runtime: mine }) => guardsOf(mine, { ports }),
  });
  await worker.start();
  onTestFinished(() => worker.stop());
  await rig.worker.stop();
  Object.assign(rig, {
    async say(type: string, data: unknown, { actor = "alice" } = {}) {
      const accepted = await worker.accept({ type, data, origin: "operator", source: "test", actor });
      return accepted.runs[0] ?? "";
    },
  });
}

/** Waits until the run asks, and returns the question. */
export async function question(rig: Rig, run: string): Promise<string> {
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  const asked = (await rig.journal(run)).findLast((entry) => entry.is === "asked");
  return asked?.is === "asked" ? asked.ask : "";
}

export const questions = async (rig: Rig, run: string): Promise<readonly string[]> =>
  (await rig.journal(run)).flatMap((entry) => (entry.is === "asked" ? [entry.ask] : []));
