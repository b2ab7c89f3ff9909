import type { EventStore } from "#events";
import { apiOutageRecord, lastNodeRecord } from "#functions/shared/records/control-plane.ts";
import type { FakeWorld } from "#functions/testing/mod.ts";

/** Stores what the controller would have stored once these control planes have been silent for their grace period. */
export async function noteOutage(store: EventStore, now: number, silent: readonly string[]): Promise<void> {
  for (const machine of silent)
    await lastNodeRecord.change(store, machine, () => ({ bootId: `${machine}-boot-1`, readyAt: now, marks: [], pets: [] }));
  const members = Object.fromEntries(silent.map((machine) => [machine, { is: "silent", hasLasted: true } as const]));
  await apiOutageRecord.change(store, () => ({ since: now, proposals: 1, members }));
}

/** Hangs a control plane, as `prepare` of a story. */
export const loseQuorum = (machine: string) => async (stage: { world: FakeWorld; clock; worker }) => {
  stage.world.machine(machine).hang();
  await noteOutage(stage.worker.runtime.store, stage.clock.now(), [machine]);
};

/** The data of the two events. */
export const lostControlPlane = (machine: string) => ({ machine, bootId: `${machine}-boot-1` });
export const lostQuorum = (...machines: string[]) => ({
  machines: machines.map((machine) => ({ ...lostControlPlane(machine), questions: ["Approval is required"], covers: [] })),
});
