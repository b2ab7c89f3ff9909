import { expect } from "vitest";
import type { RemovalEffect } from "#adapters/storage/port.ts";
import type { Rig } from "../../rig.ts";

export const lastReplica: RemovalEffect = { what: "It has the last replica of db", atRisk: ["db"], fix: "Evict its replicas" };

export const request = (rig: Rig, machine = "gpu-02", more: object = {}): Promise<string> =>
  rig.say("removal-requested", { machine, ...more });

/** Waits for the run's next question, and returns its text. */
export async function question(rig: Rig, run: string): Promise<string> {
  await rig.clock.sleep(2000);
  await rig.until("a question", async () => ["asking", "finished", "parked"].includes((await rig.summary(run))?.status ?? ""));
  const { reason = "", status } = (await rig.summary(run)) ?? {};
  expect(status, reason).toBe("asking");
  return reason;
}

/** How the run ends, and why. */
export async function outcome(rig: Rig, run: string): Promise<string> {
  await rig.clock.sleep(2000);
  await rig.until("its end", async () => ["asking", "finished", "parked"].includes((await rig.summary(run))?.status ?? ""));
  await rig.clock.sleep(2000);
  return (await rig.summary(run))?.reason ?? "";
}

export async function approve(rig: Rig, run: string): Promise<string> {
  await question(rig, run);
  await rig.answer(run, true);
  return outcome(rig, run);
}

/** The acts that the run has sent. */
export const sent = async (rig: Rig, run: string): Promise<string[]> =>
  (await rig.journal(run)).flatMap((entry) => (entry.is === "intent" ? entry.verb : []));

export async function expectRemoved({ runtime, world }: Rig, machine = "gpu-02"): Promise<void> {
  const box = world.machine(machine);
  expect([box.power(), box.node.exists, world.etcd.of(machine)]).toEqual(["off", false, undefined]);
  const { left, partly, quarantine, removed, want } = await runtime.ledger.of(machine);
  expect({ want, removed, quarantine, partly }).toEqual({ want: "off", removed: true });
  expect(left?.obligations.filter(({ kind }) => kind !== "no-mains") ?? []).toEqual([]);
  expect(world.violations()).toEqual([]);
}
