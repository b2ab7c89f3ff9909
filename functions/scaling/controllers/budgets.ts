import type { Cluster } from "#adapters/cluster/port.ts";
import { type Clock, minuteMs, timeoutOn } from "#events";
import { type ScaleRecords, withKeptAwake } from "../../shared/records/scaling.ts";

/** The scaler waits for the answer, and plans no wake meanwhile. */
const timeoutMs = 5000;
const keptAwakeMs = 60 * minuteMs;

/**
 * Keeps a machine awake for an hour if a disruption budget protects one of its pods now, and returns whether it did. A sleep would evict the
 * other pods in vain, and repeated attempts would be reported as a problem. If the API does not answer, the sleep's drain finds the budget.
 */
export async function keepIfProtected(machine: string, cluster: Cluster, records: ScaleRecords, clock: Clock): Promise<boolean> {
  const pods = await cluster.previewDrain(machine, timeoutOn(clock, timeoutMs)).catch(() => []);
  const kept = pods.find(({ is }) => is === "protected");
  if (!kept) return false;
  const next = { why: `a disruption budget protects ${kept.pod}`, until: clock.now() + keptAwakeMs };
  await records.learn(machine, (learned) => withKeptAwake(learned, next));
  return true;
}
