import { onTestFinished } from "vitest";
import type { FunctionSpec } from "#events";
import { assemble } from "./assemble.ts";
import type { Rig } from "./rig.ts";

/**
 * What a reload of lightsout.yaml does: a second worker with the configuration that is declared now takes every run over from the first
 * one, which stops.
 */
export async function reload(rig: Rig, functions: readonly FunctionSpec[]): Promise<void> {
  const { runtime, clock, world } = rig;
  const { worker } = assemble({ store: runtime.store, clock, world, functions });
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
