import { type Clock, createAges } from "../clock.ts";
import { explain } from "../errors.ts";
import { isGpusKey } from "../gpus.ts";
import { healthKey, isHealthKey } from "../health-key.ts";
import type { Incident } from "../incidents.ts";
import { leaderOf, workersOf } from "../leases.ts";
import type { LedgerEntry } from "../ledger.ts";
import { filterAsync } from "../loops.ts";
import type { Mirrored } from "../mirror.ts";
import { latestPower, type PowerEvidence } from "../power-latest.ts";
import { isAlertsKey, isPowerKey, type PowerSeen, powerKey, powerReadSince } from "../power-seen.ts";
import { completeKey, type RunSummary } from "../runs.ts";
import type { RuntimeContext } from "../runtime/context.ts";
import { createControl } from "../runtime/control.ts";
import { activeSettings } from "../settings.ts";
import type { Bucket, Stop } from "../store.ts";
import { withObstacles } from "./advice.ts";
import type { NewEntry, StoredEntry } from "./list.ts";
import { entriesOfMachines, lostControlPlanes } from "./machines.ts";
import { followRefusals } from "./refusals.ts";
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

type NodeSeen = PowerEvidence["node"] & { readonly machine?: string | undefined };

/** The list is updated at least this often, because some things need a person only after they have lasted for a while. */
const everyMs = 120_000;
/** Prefix of the source name of entries that only one worker knows about. */
const workerPrefix = "worker ";
/** The records from which the entries are derived. */
const causes: readonly Bucket[] = ["runs", "ledger", "incidents", "seen", "settings"];
const seenCauses = [isPowerKey, isAlertsKey, isGpusKey, isHealthKey];
/** The source of the entries that `diagnose` finds. */
const diagnosisSource = "diagnosis";
/** How long to wait after a change before the next update, because many changes come at once. */
const gatherMs = 3000;
/** An entry about more machines than this stays urgent, even if others do their work. */
const maxCovered = 3;
/** An order that was refused is offered first again after this time. */
const refusalMs = 15 * 60_000;
/** One update asks the cluster about at most this many machines. */
const maxAsked = 30;

/**
 * Keeps the list of what needs a person up to date, until it is stopped. Only one worker, the one whose lease comes first, updates the
 * entries from the store and `sources`. What only this process knows comes from `own`, and leaves the list when the process ends.
 */
export function keepAttention(options: {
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
}): Stop {
  const { runtime, own, placeOf } = options;
  const { attention, clock, log, picture, store } = runtime;
  const control = createControl(clock);
  let changed = false;
  const stopListening = picture.onChange((bucket, key) => {
    if (!causes.includes(bucket) || (bucket === "seen" && !seenCauses.some((isCause) => isCause(key)))) return;
    changed = true;
    control.wake();
  });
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
  const sources = Object.entries({ store: ofStore, ...options.sources }).map(([name, find]) => ({
    name,
    find,
    delayed: createDelayFilter(clock, lookAgainIn),
  }));
  const readRefusals = followRefusals(runtime, refusalMs);
  const delayedDiagnoses = createDelayFilter(clock, lookAgainIn);
  /** Failures of the previous round and of this one. A failure is logged only in the first round in which it occurs. */
  let known = new Set<string>();
  let failures = new Set<string>();
  const noteFailure = (what: string, error: unknown) => {
    const message = `${what}: ${explain(error)}`;
    if (!known.has(message)) log.note("warn", message);
    failures.add(message);
    return undefined;
  };

  /** Whether the list may have entries from `own`. Their source is named after this worker. */
  let hasOwnEntries = false;
  const syncOwn = async () => {
    const current = own();
    if (current.length > 0 || hasOwnEntries) await attention.sync(`${workerPrefix}${runtime.worker()}`, current);
    hasOwnEntries = current.length > 0;
  };
  const syncAll = async () => {
    const workers = await workersOf(store);
    if (leaderOf(workers) !== runtime.worker()) return;
    const entries = await listed();
    const ids = new Set(entries.map(({ id }) => id));
    const listedSources = new Set(entries.flatMap(({ source }) => source ?? []));
    const cannotFind = (name: string) => (error: unknown) => noteFailure(`cannot find out what needs a person (${name})`, error);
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

  const keeping = (async () => {
    while (!control.ended) {
      [changed, dueAt] = [false, Number.POSITIVE_INFINITY];
      await syncOwn()
        .then(syncAll)
        .catch((error: unknown) => noteFailure("cannot update the list of what needs a person", error));
      [known, failures] = [failures, new Set()];
      await control.wait(Math.min(everyMs, Math.max(gatherMs, dueAt - clock.mono())));
      if (changed && !control.ended) await clock.sleep(gatherMs, control.signal).catch(() => undefined);
    }
  })();
  return async () => {
    control.end({ kind: "stopped" });
    control.abort.abort();
    stopListening();
    await keeping;
  };
}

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

/** Reads the records of the site from the fleet picture. */
async function readSite(
  { clock, picture, restored, specs }: Pick<RuntimeContext, "clock" | "picture" | "restored" | "specs">,
  placeOf: SiteRecords["placeOf"],
  raised: SiteRecords["raised"],
  nodes: readonly NodeSeen[],
): Promise<SiteRecords> {
  const [index, entries, incidents, seen, settings, readAt] = await Promise.all([
    picture.records<RunSummary>("runs"),
    picture.records<LedgerEntry>("ledger"),
    picture.records<Incident>("incidents"),
    picture.records<PowerSeen>("seen"),
    picture.records<unknown>("settings"),
    picture.read().then(powerReadSince),
  ]);
  const now = clock.now();
  const runs = [...index.values()].flatMap(({ key, value }) => (key === completeKey ? [] : [value]));
  const [ledger, runsOf, nodeOf] = [
    byMachine(entries),
    Map.groupBy(runs, ({ key }) => key),
    new Map(nodes.map((one) => [one.machine, one])),
  ];
  const powerOf = (machine: string, last = seen.get(powerKey(machine))?.value) =>
    latestPower(last, { readAt, entry: ledger.get(machine), runs: runsOf.get(machine), node: nodeOf.get(machine) });
  const offOrSilent: PowerSeen[] = [];
  for (const { key, value } of seen.values()) {
    const power = isPowerKey(key) ? powerOf(value.machine, value) : undefined;
    if (power?.state === "off" || power?.silent) offOrSilent.push(power);
  }
  return {
    now,
    runs: runs.toSorted((one, other) => (orderOf(one) < orderOf(other) ? -1 : 1)),
    ledger,
    incidents: byMachine(incidents, ({ value }) => value.state === "open"),
    power: { get: powerOf },
    isReady: (machine) => (nodeOf.has(machine) ? nodeOf.get(machine)?.ready === "true" : undefined),
    isSick: (machine) => nodeOf.get(machine)?.ready === "false",
    isAlive: (machine) => (seen.get(healthKey(machine))?.value as { os?: { talos?: string } } | undefined)?.os?.talos === "ours",
    offOrSilent,
    specs,
    placeOf,
    raised,
    restored: restored(),
    ...activeSettings(settings, now),
  };
}

function byMachine<Value extends { readonly machine: string }>(
  records: ReadonlyMap<string, Mirrored<Value>>,
  counts: (record: Mirrored<Value>) => boolean = () => true,
): ReadonlyMap<string, Value> {
  const found = new Map<string, Value>();
  for (const record of records.values()) if (counts(record)) found.set(record.value.machine, record.value);
  return found;
}

const orderOf = ({ run, startedAt }: RunSummary) => `${startedAt} ${run}`;
