import { type Clock, createAges } from "../clock.ts";
import { leaderOf, workersOf } from "../leases.ts";
import { filterAsync } from "../loops.ts";
import type { RuntimeContext } from "../runtime/context.ts";
import { withObstacles } from "./advice.ts";
import type { NewEntry, StoredEntry } from "./list.ts";
import { entriesOfMachines, lostControlPlanes } from "./machines.ts";
import type { Problem, ProblemSource } from "./problem.ts";
import { type NodeSeen, readSite } from "./read-site.ts";
import { followRefusals } from "./refusals.ts";
import { renderProblem } from "./render.ts";
import type { Found, Place, SiteRecords } from "./site.ts";
import { entriesOfWaits } from "./waits.ts";

/** Returns what needs a person now. If a source rejects, its entries on the list stay as they are. */
export type Source = () => Promise<readonly Found[]>;

/**
 * Adds to what the sources have found: `amended` replaces entries by id, and `found` are further ones. If it returns nothing or rejects, its
 * own entries stay as they are.
 *
 * @param entries `due` are to be listed, `pending` have not lasted long enough yet, and `raised` belong to no source
 */
export type AmendEntries = (
  entries: Readonly<Record<"due" | "pending" | "raised", readonly NewEntry[]>>,
) => Promise<{ readonly amended: ReadonlyMap<string, NewEntry>; readonly found: readonly Found[] } | undefined>;

/** Prefix of the source name of entries that only one worker knows about. */
const workerPrefix = "worker ";
/** The source of the entries that `diagnose` finds. */
const diagnosisSource = "diagnosis";
/** An entry about more machines than this stays urgent, even if others do their work. */
const maxCovered = 3;
/** An order that was refused is offered first again after this time. */
const refusalMs = 15 * 60_000;
/** One update asks the cluster about at most this many machines. */
const maxAsked = 30;

/** Where the attention list comes from. */
export interface AttentionOptions {
  readonly runtime: RuntimeContext;
  readonly placeOf: (machine: string) => Place | undefined;
  readonly sources: Readonly<Record<string, Source>>;
  /** Adds why machines do not serve. */
  readonly diagnose?: AmendEntries;
  /** Whether other machines do the work of one that is down. Default: they do not. */
  readonly isCovered?: ((machine: string) => Promise<boolean>) | undefined;
  /** The Nodes as the watch last reported them. */
  readonly nodes?: () => readonly NodeSeen[] | undefined;
  readonly own: () => readonly NewEntry[];
  /** Typed problems, by the name under which their entries are stored. Only the leader asks. */
  readonly problems?: Readonly<Record<string, ProblemSource>>;
  /** Typed problems that only this process knows. They leave the list when the process ends. */
  readonly ownProblems?: () => readonly Problem[];
}

/**
 * Returns a function that updates the attention list once. It resolves to the milliseconds until a delayed problem is due, or infinity.
 *
 * @param onSourceError is called when a source rejects. The update continues with the others
 */
export function createAttentionUpdate(
  options: AttentionOptions,
  onSourceError: (source: string, error: unknown) => void,
): () => Promise<number> {
  const { runtime, own, placeOf } = options;
  const { attention, clock, picture, store } = runtime;
  const listed = async () => [...(await picture.records<StoredEntry>("attention")).values()].map(({ value }) => value);
  let lastSite: SiteRecords | undefined;
  const ofStore: Source = async () => {
    const raised = (await listed()).filter(({ source }) => source === undefined);
    const site = await readSite(runtime, placeOf, raised, options.nodes?.() ?? []);
    lastSite = site;
    const found = entriesOf(site);
    const down = new Set(
      found.flatMap(({ machines, severity }) => (severity === "urgent" && machines.length <= maxCovered ? machines : [])),
    );
    const covered = options.isCovered ? await filterAsync([...down].slice(0, maxAsked), options.isCovered) : [];
    return covered.length === 0 ? found : entriesOf({ ...site, covered: new Set(covered) });
  };
  /** When the next round is due, on the monotonic clock. An entry that must last for a while is listed as soon as it has. */
  let dueAt = Number.POSITIVE_INFINITY;
  const lookAgainIn = (ms: number) => {
    dueAt = Math.min(dueAt, clock.mono() + ms);
  };
  const typed = Object.entries(options.problems ?? {}).map(([name, find]) => [name, async () => (await find())?.map(foundOf)] as const);
  const delayedOwn = createDelayFilter(clock, lookAgainIn);
  const sources = [...Object.entries({ store: ofStore, ...options.sources }), ...typed].map(([name, find]) => ({
    name,
    find,
    delayed: createDelayFilter(clock, lookAgainIn),
  }));
  const readRefusals = followRefusals(runtime, refusalMs);
  const delayedDiagnoses = createDelayFilter(clock, lookAgainIn);
  /** Whether the list may have entries from `own`. Their source is named after this worker. */
  let hasOwnEntries = false;
  const syncOwn = async () => {
    const current = [...own(), ...delayedOwn((options.ownProblems?.() ?? []).map(foundOf), new Set())];
    if (current.length > 0 || hasOwnEntries) await attention.sync(`${workerPrefix}${runtime.worker()}`, current);
    hasOwnEntries = current.length > 0;
  };
  const syncAll = async () => {
    const workers = await workersOf(store);
    if (leaderOf(workers) !== runtime.worker()) return;
    const entries = await listed();
    const ids = new Set(entries.map(({ id }) => id));
    const listedSources = new Set(entries.flatMap(({ source }) => source ?? []));
    const cannotFind = (name: string) => (error: unknown) => void onSourceError(name, error);
    const current = new Map<string, readonly NewEntry[]>();
    const all: Found[] = [];
    for (const { find, delayed, name } of sources) {
      const found = await find().catch(cannotFind(name));
      if (found) current.set(name, delayed(found, ids));
      all.push(...(found ?? []));
    }
    const due = [...current.values()].flat();
    const dueIds = new Set(due.map(({ id }) => id));
    const [pending, raised] = [all.filter(({ id }) => !dueIds.has(id)), entries.filter(({ source }) => source === undefined)];
    const diagnosed = await options.diagnose?.({ due, pending, raised }).catch(cannotFind(diagnosisSource));
    if (diagnosed) current.set(diagnosisSource, delayedDiagnoses(diagnosed.found, ids));
    const refused = Map.groupBy(await readRefusals(), ({ key }) => key);
    for (const [name, found] of current) {
      const amended = found.map((entry) => diagnosed?.amended.get(entry.id) ?? entry);
      const advised = amended.map((entry) => (lastSite ? withObstacles(entry, lastSite, refused) : entry));
      if (found.length > 0 || listedSources.has(name)) await attention.sync(name, advised);
    }
    const gone = [...listedSources].filter((name) => name.startsWith(workerPrefix) && !workers.includes(name.slice(workerPrefix.length)));
    for (const name of gone) await attention.sync(name, []);
  };

  return async () => {
    dueAt = Number.POSITIVE_INFINITY;
    await syncOwn();
    await syncAll();
    return dueAt - clock.mono();
  };
}

const foundOf = (problem: Problem): Found => ({ ...renderProblem(problem), afterMs: problem.afterMs ?? 0 });

function entriesOf(site: SiteRecords): Found[] {
  const found = [...entriesOfWaits(site), ...entriesOfMachines(site)];
  return [...found, ...lostControlPlanes(site, found)];
}

/** Returns a filter that passes what has lasted for its `afterMs`, and what is on the list already. It tells how long the others need. */
function createDelayFilter(clock: Clock, onPending: (ms: number) => void) {
  const ages = createAges<string>(clock);
  return (found: readonly Found[], listed: ReadonlySet<string>): NewEntry[] => {
    const ageOf = ages(found.map(({ id }) => id));
    return found.flatMap(({ afterMs = 0, ...entry }) => {
      const leftMs = listed.has(entry.id) ? 0 : afterMs - ageOf(entry.id);
      if (leftMs > 0) onPending(leftMs);
      return leftMs > 0 ? [] : [entry];
    });
  };
}
