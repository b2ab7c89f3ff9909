import {
  batteryBackRequested,
  batteryOffRequested,
  bucketCopy,
  builtinTypeOf,
  type Claim,
  encodeToken,
  type FunctionSpec,
  forEachConcurrently,
  hourMs,
  type Incident,
  isAsleep,
  isRecovery,
  type LedgerEntry,
  lastDisruption,
  type PowerSeen,
  powerRecord,
  type RunSummary,
  type RuntimeContext,
  readJournal,
  standingCut,
  switchedOffBy,
} from "#events";
import type { Inventory } from "../inventory/port.ts";
import type { ReadinessOf } from "./port.ts";

/** A machine that is still away this long after its run's last act is no longer away as planned. */
const longestMs = hourMs;

const isPlanned = ({ on, recovery }: FunctionSpec): boolean => {
  const type = builtinTypeOf(on);
  return !recovery && !isRecovery(type) && type !== batteryOffRequested.type && type !== batteryBackRequested.type;
};

/** The run that switched the machine off, unless its BMC has shown it on since. A recent power-off may not have been read yet. */
function lastingCut(entry: LedgerEntry, power: PowerSeen | undefined, now: number): LedgerEntry["cut"] {
  if (power?.state === undefined) return standingCut(entry);
  return switchedOffBy(entry, power.state === "off" ? Date.parse(power.since ?? "") : now);
}

/** Why a machine on which no run has acted is off as planned. */
function whyOff(entry: LedgerEntry, power: PowerSeen | undefined, now: number): string | undefined {
  if (isAsleep(entry)) return "it is asleep";
  if (entry.want !== "off" || entry.shed) return undefined;
  return lastingCut(entry, power, now)?.ended === "ok" ? `${entry.by} powered it off` : undefined;
}

/** Returns a function that tells when the last disruptive act of each run was over. It reads only the journals of runs that have changed. */
function createLastActs({ clock, store }: Pick<RuntimeContext, "clock" | "store">) {
  const known = new WeakMap<RunSummary, number | undefined>();
  return async (runs: readonly RunSummary[]) => {
    await forEachConcurrently(runs, 16, async (run) => {
      if (known.has(run)) return;
      const taken = lastDisruption((await readJournal(store, run.subject)).entries);
      known.set(run, taken && Math.min(taken.until, clock.now()));
    });
    return new Map(runs.map((run) => [run.key, { ...run, actedAt: known.get(run) }]));
  };
}

/**
 * Returns a function that finds the machines which are away as planned, each with the reason. A machine that is lost or quarantined, or
 * whose run is parked, is not among them: its alerts must reach people.
 */
export function createDowntimeFinder(
  runtime: Pick<RuntimeContext, "clock" | "picture" | "specs" | "store">,
  inventory: Inventory,
  readinessOf: ReadinessOf,
): () => Promise<ReadonlyMap<string, string>> {
  const { clock, picture } = runtime;
  const planned = new Set(runtime.specs.filter(isPlanned).map(({ id }) => id));
  const withLastActs = createLastActs(runtime);
  return async () => {
    const [ledger, incidents, claims, runs, seen] = await Promise.all([
      picture.records<LedgerEntry>("ledger"),
      picture.records<Incident>("incidents"),
      picture.records<Claim>("claims"),
      picture.records<RunSummary>("runs"),
      bucketCopy(picture, "seen"),
    ]);
    const holders = await withLastActs([...claims.values()].flatMap(({ value }) => runs.get(value.run)?.value ?? []));
    const whyAway = (machine: string): string | undefined => {
      const key = encodeToken(machine);
      const [entry, run, power] = [ledger.get(key)?.value, holders.get(machine), powerRecord.in(seen, machine)];
      if (entry?.quarantine || incidents.get(key)?.value.state === "open" || run?.status === "parked") return undefined;
      if (run?.actedAt === undefined) return entry && readinessOf(machine) !== "true" ? whyOff(entry, power, clock.now()) : undefined;
      const goesWell = run.status !== "asking" && clock.now() - run.actedAt < longestMs;
      return planned.has(run.function) && goesWell ? `${run.function} is in progress (lightsout show ${run.run})` : undefined;
    };
    const away = new Map<string, string>();
    for (const { name } of inventory.machines()) {
      const why = whyAway(name);
      if (why !== undefined) away.set(name, why);
    }
    return away;
  };
}
