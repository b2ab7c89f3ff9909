import { cut, type Downtime, displacedRecord, downtimeRows, minuteMs } from "#events";
import type { NotifierContext } from "./context.ts";

const maxLines = 5;
/** An early eviction may be over this long before the recovery starts. */
const evictionLeadMs = 2 * minuteMs;

/**
 * The total downtime of one workload, which may have lost pods on several machines. A final message is never edited again, so it omits a
 * workload that is not back yet. If that workload stays down, it gets its own message.
 */
function sumUp(losses: readonly Downtime[]): Downtime[] {
  const [first] = losses;
  if (!first || losses.some(({ endedAt }) => endedAt === undefined)) return [];
  let downMs = 0;
  let until = 0;
  for (const { since, endedAt = since } of losses.toSorted((a, b) => a.since - b.since)) {
    downMs += Math.max(0, endedAt - Math.max(since, until));
    until = Math.max(until, endedAt);
  }
  const nodes = [...new Set(losses.flatMap((one) => one.nodes ?? []))].toSorted();
  return [{ workload: first.workload, since: until - downMs, endedAt: until, nodes, isPartial: losses.every((one) => one.isPartial) }];
}

/** The lines of a final message about the workloads of these machines. Losses that were over before `since` are left out. */
export async function readDowntimeLines(
  machines: readonly string[],
  since: number,
  { clock, picture }: NotifierContext["runtime"],
): Promise<string[]> {
  const now = clock.now();
  const records = await Promise.all(machines.map((machine) => displacedRecord.inPicture(picture, machine)));
  const current = records.flatMap((record) =>
    record?.workloads.some(({ endedAt = now }) => endedAt >= since - evictionLeadMs) ? record.workloads : [],
  );
  const rows = downtimeRows([...Map.groupBy(current, ({ workload }) => workload).values()].flatMap(sumUp), now);
  const more = rows.length > maxLines ? [`${rows.length - maxLines} more: lightsout report`] : [];
  return [...rows.slice(0, maxLines).map(({ text }) => `${cut(text, 300)}.`), ...more];
}
