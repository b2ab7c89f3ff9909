import { type AttentionEntry, kindOfEntry, type ManualCode, problemId, type RunSummary, runOfSource, stableId } from "#events";
import type { Question } from "../operator/port.ts";
import type { NotifierContext } from "./context.ts";
import { isWithin, type Notification, newMatter } from "./notification.ts";

/** An entry of the attention list, with what it shares with others. */
export interface Item extends AttentionEntry {
  readonly kind: string;
  readonly question?: Question | undefined;
  /** Its id, its machines and its rollout. */
  readonly keys: readonly string[];
  /** The racks and failure domains of its machines. */
  readonly places: readonly string[];
}

/** Whether a cold start is among the item's commands. */
export const offersColdStart = ({ actions = [] }: Item): boolean => actions.some(({ verb }) => verb === "cold-start");

/** The step that an operator who controls a machine's power is asked to take, if the item has one. */
export function fenceStepOf({ advice: [first] = [] }: Item): ManualCode | undefined {
  return first?.is === "manual" && ["unplug", "leave-off", "plug-in"].includes(first.code) ? first.code : undefined;
}

/** The key of a matter that has reported this machine as down. */
export const outageKey = (machine: string): string => `outage ${machine}`;
export const machineKey = (machine: string): string => `machine ${machine}`;
/** The name in `Matter.known` after a person has said to leave a machine alone. */
export const leftAlone = (machine: string): string => `left alone ${machine}`;

/** Problems in one place that begin within this time are taken to have one cause. */
export const groupingMs = 10 * 60_000;
/** If so many matters have begun within that time, further problems join the newest, so that phones do not ring without end. */
const maxAtOnce = 5;
/** Limits that keep a matter's record small. */
export const maxMachines = 300;
const maxItems = 500;
/** A machine that is found off usually gets a recovery within this time, and that asks a question which has buttons. */
const recoveryBeginsMs = 2 * 60_000;

/** The notifier's own work, as the attention list names it. While it fails no matter can be written, so the watchdog tells people. */
export const updateTask = "update the messages";

/** Its stored entry outlasts the problem by one round, and must not notify people again then. */
const keeperFailure = problemId({ kind: "controller", subject: "attention" });

/** Reads what people must be told. News is left to the digest. */
export async function readItems({ operator, placeOf, runtime }: NotifierContext, runs: ReadonlyMap<string, RunSummary>): Promise<Item[]> {
  const listed = await operator.attention();
  // The watchdog sends these directly.
  const direct = runtime.localProblems
    .all()
    .filter(({ blocking }) => blocking)
    .map(problemId);
  direct.push(problemId({ kind: "notify", subject: updateTask }), keeperFailure);
  const entries = listed.filter(({ id, severity }) => severity !== "news" && !direct.includes(id));
  const questions = new Map(entries.some(({ run }) => run) ? (await operator.questions()).map((one) => [one.run, one]) : []);
  return entries.flatMap((entry) => {
    const { id, machines, run = "", since } = entry;
    const kind = kindOfEntry(entry);
    const question = kind === "question" ? questions.get(run) : undefined;
    // The process that keeps restarting has sent this directly, before its start.
    if (kind === "crash-loop") return [];
    // The list lags some seconds behind an answer.
    if (kind === "question" && !question) return [];
    if (kind === "off" && isWithin(recoveryBeginsMs, Date.parse(since), runtime.clock.now())) return [];
    const some = machines.slice(0, maxMachines);
    const parent = runOfSource(runtime.site, runs.get(run)?.event.source ?? "") ?? entry.run;
    const places = some.flatMap((machine) => {
      const { domains = [], rack } = placeOf(machine) ?? {};
      return [...(rack === undefined ? [] : [`rack ${rack}`]), ...domains];
    });
    // The id of the failing functions' entry changes with their number.
    const own = [`entry ${id}`, ...(kind === "function-error" ? [kind] : []), ...(entry.down ? some.map(outageKey) : [])];
    const keys = [...own, ...(parent === undefined ? [] : [`run ${parent}`]), ...some.map(machineKey)];
    return { ...entry, what: question?.ask ?? entry.what, kind, question, keys, places: [...new Set(places)] };
  });
}

/** Assigns each item to a matter, and creates matters as needed. The result has every matter that is not over, also those without items. */
export function group(items: readonly Item[], matters: readonly Notification[], now: number): ReadonlyMap<Notification, readonly Item[]> {
  const current = matters.filter(({ state }) => state !== "over");
  const ended = new Set(matters.flatMap(({ keys, state }) => (state === "over" ? keys : [])));
  const begin = ({ id }: Item): Notification => ({ ...newMatter(stableId(id, now), now), recurs: ended.has(`entry ${id}`) });
  const groups = new Map<Notification, Item[]>(current.map((matter) => [matter, []]));
  const oldestFirst = current.toSorted((one, other) => one.openedAt - other.openedAt);
  /** The matters that have each key. The last one has priority. */
  const byKey = new Map<string, Notification[]>();
  const link = (matter: Notification, keys: readonly string[]): void => {
    for (const key of keys) byKey.set(key, [...(byKey.get(key) ?? []).filter((other) => other !== matter), matter]);
  };
  for (const matter of oldestFirst) link(matter, matter.keys);
  const recent = oldestFirst.filter(({ openedAt }) => isWithin(groupingMs, openedAt, now));
  /** The machines of each matter's urgent items. Those items are assigned first. */
  const urgent = new Map<Notification, Set<string>>();
  for (const item of items.toSorted((one, other) => Number(one.severity !== "urgent") - Number(other.severity !== "urgent"))) {
    const related = [
      ...item.keys.flatMap((key) => byKey.get(key)?.toReversed() ?? []),
      ...item.places.flatMap((place) => byKey.get(place)?.toReversed() ?? []).filter((one) => recent.includes(one)),
      ...(recent.length >= maxAtOnce ? recent.toReversed() : []),
    ];
    const fits = (one: Notification): boolean =>
      (groups.get(one)?.length ?? 0) < maxItems && mayJoin(item, one, urgent.get(one)) && (recent.includes(one) || continues(item, one));
    const matter = [...new Set(related)].find(fits) ?? begin(item);
    if (!groups.has(matter)) recent.push(matter);
    groups.set(matter, [...(groups.get(matter) ?? []), item]);
    if (item.severity === "urgent") {
      const machines = urgent.get(matter) ?? new Set();
      for (const machine of item.machines) machines.add(machine);
      urgent.set(matter, machines);
    }
    link(matter, [...item.keys, ...(recent.includes(matter) ? item.places : [])]);
  }
  return groups;
}

/**
 * Whether an item that shares a key with an older matter belongs to it. A matter can stay open for weeks, and keeps the keys of ended
 * problems. The id of an entry proves nothing either, because all machines with one diagnosis get the same id.
 */
function continues(item: Item, { keys, known, machines: all, severity, shown = all }: Notification): boolean {
  const { down, id, kind, machines, parts } = item;
  if (machines.length === 0 || machines.length > maxMachines) return true;
  if (item.keys.some((key) => key.startsWith("run ") && keys.includes(key))) return true;
  const named = new Set(shown);
  const knows = (nameOf: (machine: string) => string): boolean => machines.some((machine) => nameOf(machine) in known);
  const isInMatter = (machine: string): boolean => named.has(machine) || machineKey(machine) in known;
  if (!machines.some(isInMatter)) return false;
  // A shared problem that reaches another machine rings again, and the message would lead with its old outage.
  const hasSpread = !down && severity !== "urgent" && !machines.every(isInMatter);
  if (hasSpread && shown.some((machine) => known[outageKey(machine)] === null)) return false;
  const isSameProblem = down ? knows(outageKey) : parts !== undefined || keys.includes(`entry ${id}`);
  if (isSameProblem || knows((machine) => `${kind} ${machine}`) || knows(leftAlone) || severity === "urgent") return true;
  // Otherwise a problem of several machines, such as version drift, would draw all their later failures into one message.
  return (down || machines.every(isInMatter)) && (named.isSubsetOf(new Set(machines)) || knows(outageKey));
}

/**
 * Keeps urgent problems apart from the lesser problems of other machines, such as version drift.
 *
 * @param urgent the machines of the matter's urgent items, if it has such items
 */
function mayJoin({ id, machines, severity }: Item, matter: Notification, urgent: ReadonlySet<string> | undefined): boolean {
  if (severity !== "urgent") return !urgent || (machines.length > 0 && machines.every((machine) => urgent.has(machine)));
  if (urgent || matter.severity === "urgent") return true;
  const keys = new Set(matter.keys);
  const hasGotWorse = keys.has(`entry ${id}`) || machines.some((machine) => keys.has(outageKey(machine)));
  return hasGotWorse || (matter.machines.length > 0 && new Set(matter.machines).isSubsetOf(new Set(machines)));
}
