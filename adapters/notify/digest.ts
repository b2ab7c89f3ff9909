import { cut, dayMs, listed, outcomeOfRun, type RunSummary } from "#events";
import type { NotifierContext } from "./context.ts";
import { type Matters, type Notification, newMatter } from "./notification.ts";

/** The digest is stored as a matter that never ends, and that has a new alarm each morning. */
export const digestId = "digest";
const maxRuns = 20_000;
/** The digest begins with at most so many problems of machines that are down. */
const maxDown = 3;

/** Writes the digest if a morning has come since the last one. The first call only notes where the first digest begins. */
export async function writeDigest(context: NotifierContext, last: Notification | undefined, change: Matters["change"]): Promise<void> {
  const { operator, policy, runtime } = context;
  if (policy.news.length === 0) return;
  const now = runtime.clock.now();
  const wasSetBack = last !== undefined && last.alarm.at > now + dayMs;
  if (last && !wasSetBack && now < policy.nextMorning(last.alarm.at)) return;
  const { saved } = await operator.capacity();
  if (!last || wasSetBack) {
    const first = newMatter(digestId, now);
    await change(digestId, () => ({ ...first, severity: "news", savedKWh: saved?.kWh ?? 0 }), first);
    return;
  }
  const entries = await operator.attention();
  const news = entries.filter(({ severity }) => severity === "news");
  const open = entries.length - news.length;
  const kWh = (saved?.kWh ?? 0) - (last.savedKWh ?? 0);
  const worth = saved?.money === undefined ? "" : `, worth ${((saved.money * kWh) / saved.kWh).toFixed(2)}`;
  const lines = [
    ...entries
      .filter(({ down, severity }) => down && severity !== "news")
      .slice(0, maxDown)
      .map(({ what }) => cut(what, 200)),
    ...(kWh > 0 ? [`Sleep saved ${kWh.toFixed(1)} kWh${worth}.`] : []),
    ...(await linesOfRuns(context, last.alarm.at)),
    ...news.map(({ what }) => cut(what, 200)),
  ];
  const needs = open === 0 ? "nothing needs" : open === 1 ? "1 problem needs" : `${open} problems need`;
  const text = `${operator.site} since ${policy.localTime(last.alarm.at)}: ${needs} attention.`;
  const alarm = { ...last.alarm, count: last.alarm.count + 1, at: now };
  await change(digestId, (stored) =>
    stored.alarm.count === last.alarm.count ? { ...stored, text, lines, alarm, savedKWh: saved?.kWh ?? 0, sent: {} } : stored,
  );
}

/** One line for each function and way of ending, those that did not succeed first. */
async function linesOfRuns({ operator, placeOf }: NotifierContext, since: number): Promise<string[]> {
  const runs: RunSummary[] = [];
  for await (const run of operator.runs()) {
    if (run.status !== "finished") continue;
    if (Date.parse(run.updatedAt) < since || runs.length === maxRuns) break;
    runs.push(run);
  }
  if (runs.length === 0) return ["Lightsout had nothing to do."];
  const endOf = (run: RunSummary) => (outcomeOfRun(run)?.code === "needless" ? "not needed" : outcomeOfRun(run)?.status);
  const isFine = (run: RunSummary): number => Number(endOf(run) === "ok" || endOf(run) === "not needed");
  const sorted = runs.toSorted((one, other) => isFine(one) - isFine(other));
  const lines = [...Map.groupBy(sorted, (run) => `${run.function} ${endOf(run)}`)].map(([what, some]) => {
    const machines = [...new Set(some.map(({ key }) => key))].filter((key) => placeOf(key));
    return `${some.length} × ${what}${machines.length === 0 ? "" : `: ${listed(machines)}`}`;
  });
  return runs.length === maxRuns ? [`Of the newest ${maxRuns} runs:`, ...lines] : lines;
}
