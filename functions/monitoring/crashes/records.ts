import type { Crash, CrashSource, CrashSummary, CrashText } from "#adapters/operator/port.ts";
import { createRecords, type EventStore, encodeToken, type Records, type RuntimeContext } from "#events";
import { attachEvidence, outageKey } from "../../shared/records/outages.ts";
import { type OutageRecord, retentionMs } from "../../shared/rules/outage.ts";
import type { TellingLine } from "./rules/telling-line.ts";

// The index of crashes is in the bucket of the outage log. The full texts have their own bucket, which no instance copies into memory.

/** How many outages of a machine keep their full text. */
export const maxCrashes = 10;

/** What was read from one source. */
export interface CrashFinding extends CrashText {
  readonly telling?: TellingLine | undefined;
  /** Identifies the newest panic in the BMC's log, so that the same panic is not blamed for a later outage. */
  readonly panicId?: string | undefined;
  readonly logEndsBeforeMs?: number | undefined;
}

interface IndexedCrash {
  readonly number: number;
  readonly start: number;
  readonly best?: (TellingLine & { readonly source: CrashSource }) | undefined;
  readonly panicId?: string | undefined;
  readonly logEndsBeforeMs?: number | undefined;
  /** Every source was read after the outage ended. */
  readonly isComplete: boolean;
}

interface CrashIndex {
  readonly machine: string;
  /** Newest first. */
  readonly crashes: readonly IndexedCrash[];
}

type Store = Pick<EventStore, "kv">;

const indexPrefix = "crashes.";
const indexKey = (machine: string): string => `${indexPrefix}${encodeToken(machine)}`;
const indexes = ({ kv }: Store): Records<CrashIndex> => createRecords(kv, "outages");
const texts = ({ kv }: Store): Records<readonly CrashFinding[]> => createRecords(kv, "crashes");
const rankOf = ({ telling }: CrashFinding): number => telling?.rank ?? Number.MAX_SAFE_INTEGER;

export const crashesOf = async (store: Store, machine: string): Promise<readonly IndexedCrash[]> =>
  (await indexes(store).get(indexKey(machine)))?.value.crashes ?? [];

/** A later reading of a source replaces an earlier one only if the earlier one is empty, or the later one explains the crash better. */
function merged(stored: readonly CrashFinding[], findings: readonly CrashFinding[]): CrashFinding[] {
  const bySource = new Map(stored.map((finding) => [finding.source, finding]));
  for (const finding of findings) {
    const old = bySource.get(finding.source);
    if (!old || old.lines.length === 0 || rankOf(finding) < rankOf(old)) bySource.set(finding.source, finding);
  }
  return [...bySource.values()].toSorted((one, other) => rankOf(one) - rankOf(other));
}

/** Adds findings to an outage. Safe to repeat, also by another instance. */
export async function saveFindings(
  store: Store,
  outage: OutageRecord,
  findings: readonly CrashFinding[],
  isComplete: boolean,
): Promise<void> {
  const { machine, number, start } = outage;
  const all = (await texts(store).change(outageKey(outage), (stored = []) => merged(stored, findings))) ?? [];
  const [first] = all;
  const best = first?.telling && { ...first.telling, source: first.source };
  if (best) await attachEvidence(store, outage, best);
  const logEndsBeforeMs = all.find(({ source }) => source === "kernel-log")?.logEndsBeforeMs;
  const crash = { number, start, best, isComplete, logEndsBeforeMs, panicId: all.find(({ panicId }) => panicId)?.panicId };
  const index = await indexes(store).change(indexKey(machine), (known) => {
    const others = known?.crashes.filter((other) => other.number !== number) ?? [];
    return { machine, crashes: [crash, ...others].toSorted((one, other) => other.start - one.start) };
  });
  for (const old of index?.crashes.slice(maxCrashes) ?? []) await removeCrash(store, machine, old.number);
}

async function removeCrash(store: Store, machine: string, number: number): Promise<void> {
  await texts(store).change(outageKey({ machine, number }), () => null);
  await indexes(store).change(indexKey(machine), (known) => {
    const crashes = known?.crashes.filter((crash) => crash.number !== number) ?? [];
    return crashes.length > 0 ? { machine, crashes } : null;
  });
}

export async function removeExpiredCrashes({ clock, picture, store }: Pick<RuntimeContext, "clock" | "picture" | "store">): Promise<void> {
  for (const { key, value } of (await picture.records<CrashIndex>("outages")).values()) {
    if (!key.startsWith(indexPrefix)) continue;
    for (const { number, start } of value.crashes) if (start < clock.now() - retentionMs) await removeCrash(store, value.machine, number);
  }
}

/** A machine's recent unplanned outages, newest first. */
export async function readCrashSummaries(store: Store, machine: string): Promise<CrashSummary[]> {
  return (await crashesOf(store, machine)).map(({ best, logEndsBeforeMs, number, start }) => ({
    outage: number,
    start: new Date(start).toISOString(),
    ...(best && { line: best.line, source: best.source }),
    ...(logEndsBeforeMs !== undefined && { logEndsBeforeMs }),
  }));
}

/** Like `readCrashSummaries`, with the full text of each source. */
export async function readCrashes(store: Store, machine: string): Promise<Crash[]> {
  const withTexts = async (summary: CrashSummary): Promise<Crash> => {
    const findings = (await texts(store).get(outageKey({ machine, number: summary.outage })))?.value ?? [];
    return { ...summary, texts: findings.map(({ error, lines, source }) => ({ source, lines, ...(error && { error }) })) };
  };
  return Promise.all((await readCrashSummaries(store, machine)).map(withTexts));
}
