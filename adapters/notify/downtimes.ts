import { cut, displacedRecord, downtimeRows, minuteMs } from "#events";
import type { NotifierContext } from "./context.ts";

const maxLines = 5;
/** An early eviction may be over this long before the recovery starts. */
const evictionLeadMs = 2 * minuteMs;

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
  const rows = downtimeRows(current, now);
  const more = rows.length > maxLines ? [`${rows.length - maxLines} more: lightsout report`] : [];
  return [...rows.slice(0, maxLines).map(({ text }) => `${cut(text, 300)}.`), ...more];
}
