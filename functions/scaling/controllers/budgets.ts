import type { Cluster } from "#adapters/cluster/port.ts";
import { type Clock, minuteMs, timeoutOn } from "#events";
import type { Member } from "../../shared/fleet/fleet.ts";
import { type ScaleRecords, withKeptAwake } from "../../shared/records/scaling.ts";
import { unneededMs } from "../planner/down.ts";

/** The scaler waits for the answer, and plans no wake meanwhile. */
const timeoutMs = 5000;
/** A protected machine is kept this much longer than another machine needs to become surplus and be drained instead. */
const marginMs = 10 * minuteMs;

/**
 * With `consolidate`, keeps a machine awake if a disruption budget protects one of its pods now, and returns whether it did. A sleep would
 * evict the other pods in vain, and repeated attempts would be reported as a problem.
 */
export async function keepIfProtected(member: Member | undefined, cluster: Cluster, records: ScaleRecords, clock: Clock): Promise<boolean> {
  if (!member?.scale?.consolidate || !member.node?.pods.length) return false;
  // If the preview fails, the sleep's drain still respects the budgets, and reports its own failure.
  const previews = await cluster.previewDrain(member.name, timeoutOn(clock, timeoutMs)).catch(() => []);
  // The machine's own pods do not count: Longhorn lifts their budgets only after the cordon.
  const moving = new Set(member.node.pods.map(({ name }) => name));
  const kept = previews.find(({ is, pod }) => is === "protected" && moving.has(pod));
  if (!kept) return false;
  const keptAwake = { why: `a disruption budget protects ${kept.pod}`, until: clock.now() + unneededMs(member) + marginMs };
  await records.learn(member.name, (learned) => withKeptAwake(learned, keptAwake));
  return true;
}
