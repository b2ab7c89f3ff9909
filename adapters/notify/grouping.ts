import { type AttentionEntry, type RunSummary, runOfSource, stableId } from "#events";
import type { Question } from "../operator/port.ts";
import { type Matter, newMatter } from "./matter.ts";
import type { NotifySite } from "./site.ts";

/** An entry of the attention list, with what it shares with others. */
export interface Item extends AttentionEntry {
  /** The first part of its id, such as `storm`. */
  readonly kind: string;
  readonly question?: Question | undefined;
  /** Its id, its machines and its rollout. */
  readonly keys: readonly string[];
  /** The racks and failure domains of its machines. */
  readonly places: readonly string[];
}

/** Problems in one place that begin within this time are taken to have one cause. */
export const togetherMs = 10 * 60_000;
/** If so many matters have begun within that time, further problems join the newest, so that phones do not ring without end. */
const mostAtOnce = 5;
/** Limits that keep a matter's record small. */
export const mostMachines = 300;
const mostItems = 500;
/** A machine that is found off usually gets a recovery within this time, and that asks a question which has buttons. */
const recoveryBeginsMs = 2 * 60_000;

/** Reads what people must be told. News are left to the digest. */
export async function readItems({ operator, placeOf, runtime }: NotifySite, runs: ReadonlyMap<string, RunSummary>): Promise<Item[]> {
  const entries = (await operator.attention()).filter(({ severity }) => severity !== "news");
  const questions = new Map(entries.some(({ run }) => run) ? (await operator.questions()).map((one) => [one.run, one]) : []);
  return entries.flatMap((entry) => {
    const { id, machines, run = "", since } = entry;
    const [kind = id] = id.split("/", 1);
    const question = kind === "question" ? questions.get(run) : undefined;
    // The list lags some seconds behind an answer.
    if (kind === "question" && !question) return [];
    if (kind === "off" && Math.abs(runtime.clock.now() - Date.parse(since)) < recoveryBeginsMs) return [];
    const some = machines.slice(0, mostMachines);
    const parent = runOfSource(runtime.site, runs.get(run)?.event.source ?? "") ?? entry.run;
    const places = some.flatMap((machine) => {
      const { domains = [], rack } = placeOf(machine) ?? {};
      return [...(rack === undefined ? [] : [`rack ${rack}`]), ...domains];
    });
    const keys = [`entry ${id}`, ...(parent === undefined ? [] : [`run ${parent}`]), ...some.map((machine) => `machine ${machine}`)];
    return { ...entry, what: question?.ask ?? entry.what, kind, question, keys, places: [...new Set(places)] };
  });
}

/** Gives each item to a matter, and begins new matters as needed. The result has every matter of `current`, also those without items. */
export function group(items: readonly Item[], current: readonly Matter[], now: number): ReadonlyMap<Matter, readonly Item[]> {
  const groups = new Map<Matter, Item[]>(current.map((matter) => [matter, []]));
  const oldestFirst = current.toSorted((one, other) => one.openedAt - other.openedAt);
  const byKey = new Map(oldestFirst.flatMap((matter) => matter.keys.map((key) => [key, matter] as const)));
  const recent = oldestFirst.filter(({ openedAt }) => now - openedAt < togetherMs);
  for (const item of items) {
    const related = [
      ...item.keys.map((key) => byKey.get(key)),
      ...item.places.map((place) => recent.find((one) => one === byKey.get(place))),
      recent.length >= mostAtOnce ? recent.at(-1) : undefined,
    ];
    const matter = related.find((one) => one && (groups.get(one)?.length ?? 0) < mostItems) ?? newMatter(stableId(item.id, now), now);
    if (!groups.has(matter)) recent.push(matter);
    groups.set(matter, [...(groups.get(matter) ?? []), item]);
    for (const key of [...item.keys, ...(recent.includes(matter) ? item.places : [])]) byKey.set(key, matter);
  }
  return groups;
}
