import { activeSettings, dayMs, type RunSummary } from "#events";
import type { NotifierContext } from "./context.ts";
import { digestId, writeDigest } from "./digest.ts";
import { fenceStepOf, group, groupingMs, readItems } from "./grouping.ts";
import { updateNotice } from "./notice-update.ts";
import { isWithin, type Matters, type Notification } from "./notification.ts";
import { createObstacleLines } from "./obstacles.ts";
import { readEnding, readResponses, runsOf, workingText } from "./progress.ts";
import { createRecoveryNotices } from "./recoveries.ts";
import { withItems, withoutItems, withResponses } from "./transitions.ts";

/** A matter ends when nothing has happened for this long. The attention list needs some seconds to show what a run has left. */
export const settleMs = 15_000;
/** How long the end of a matter waits for the fleet picture to show what its run has done. */
const confirmMs = 3 * 60_000;
/** A matter that is over is kept at most this long for a service that does not take its last edit. */
const keptMs = dayMs;

/** Returns a function that brings the stored matters in line with the attention list, and returns them. It sends nothing. */
export function createUpdate(context: NotifierContext, matters: Matters): () => Promise<Notification[]> {
  const { clock, picture } = context.runtime;
  const obstacleLines = createObstacleLines(context);
  const updateRecoveries = createRecoveryNotices(context);
  /** Since when a matter has had neither entries nor runs. */
  const idleSince = new Map<string, number>();
  /** How long that has lasted. The first call starts the count. */
  const idleMs = ({ id }: Notification) => {
    const since = idleSince.get(id) ?? clock.mono();
    idleSince.set(id, since);
    return clock.mono() - since;
  };

  /** Returns the change for a matter without entries: it follows its runs, waits a moment, and then ends. */
  async function follow(matter: Notification, runs: readonly RunSummary[], now: number): Promise<(matter: Notification) => Notification> {
    if (runs.length > 0) {
      idleSince.delete(matter.id);
      const lines = await obstacleLines(runs);
      return (stored) => withoutItems(withRuns(stored, runs), { state: "working", text: workingText(runs), lines }, now);
    }
    if (idleMs(matter) < (matter.recurs ? groupingMs : settleMs)) {
      const lines = matter.recurs ? ["This problem has cleared for now, but it has recurred before."] : [];
      return (stored) => withoutItems(stored, { state: "working", text: stored.text, lines }, now);
    }
    const { isUnconfirmed, ...ending } = await readEnding(matter, context);
    if (isUnconfirmed && idleMs(matter) < confirmMs) return (stored) => stored;
    idleSince.delete(matter.id);
    return (stored) => withoutItems(stored, { state: "over", ...ending }, now);
  }

  return async () => {
    const now = clock.now();
    const all = await matters.all();
    const current = new Map(all.map((matter) => [matter.id, matter]));
    const change: Matters["change"] = async (id, next, first) => {
      const stored = await matters.change(id, next, first);
      if (stored) current.set(id, stored);
      else current.delete(id);
      return stored;
    };
    const indexed = [...(await picture.records<RunSummary>("runs"))];
    const runs = new Map(indexed.flatMap(([key, { value }]) => (key === value.run ? [[key, value]] : [])));
    const restrictions = activeSettings(await picture.records("settings"), now, clock);
    const problems = all.filter(({ id, notice }) => id !== digestId && !notice);
    for (const [matter, items] of group(await readItems(context, runs), problems, now)) {
      const responses = await readResponses(matter, items, restrictions, context);
      if (items.length > 0) idleSince.delete(matter.id);
      // A manual fence stays listed until its recovery ends, and the last edit of the message reports that run's result.
      const fencing = items.some(fenceStepOf) ? runsOf(matter, runs.values()) : [];
      const next =
        items.length > 0
          ? (stored: Notification) => withItems(withRuns(stored, fencing), items, now, context.policy)
          : await follow(matter, runsOf(matter, runs.values()), now);
      await change(matter.id, (stored) => (stored.state === "over" ? stored : next(withResponses(stored, responses))), matter);
    }
    for (const { id } of problems.filter((matter) => isDone(matter, now))) await change(id, () => null);
    for (const matter of all) await updateNotice(matter, context, change);
    await updateRecoveries([...current.values()], [...runs.values()], change);
    await writeDigest(context, current.get(digestId), change);
    return [...current.values()];
  };
}

const withRuns = (matter: Notification, runs: readonly RunSummary[]): Notification => ({
  ...matter,
  runs: [...new Set([...matter.runs, ...runs.map(({ run }) => run)])],
});

/** Whether a matter can be deleted. It stays for some minutes after its end: a message may be on its way, and the problem may return. */
function isDone({ sent, state, stateSince }: Notification, now: number): boolean {
  const allKnow = Object.values(sent).every(({ over, replaces }) => over && replaces.length === 0);
  return state === "over" && !isWithin(allKnow ? groupingMs : keptMs, stateSince, now);
}
