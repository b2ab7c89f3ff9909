import type { EventStore } from "#events";
import { healthRecord } from "#functions/shared/records/diagnosis.ts";
import type { FakeWorld, SicknessKind, SicknessOptions } from "#functions/testing/mod.ts";

/** Makes a machine sick, and records it as the watcher of diagnoses would have. For tests that run no watchers. */
export async function fallSick(
  { clock, store, world }: { clock: { now(): number; sleep(ms: number): Promise<void> }; store: EventStore; world: FakeWorld },
  machine: string,
  kind: SicknessKind,
  options?: SicknessOptions,
): Promise<void> {
  const since = clock.now();
  await world.ports.cluster.watch(() => undefined);
  world.machine(machine).sickness.begin(kind, options);
  await store.kv.put(
    "seen",
    healthRecord.key(machine),
    { machine, trouble: { since, downSince: since }, os: { at: since, answering: ["talos"] } },
    0,
  );
  await clock.sleep(60_000);
}
