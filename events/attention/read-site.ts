import { healthOutline } from "../observed/health-outline.ts";
import { type PowerSeen, powerReadSince, powerRecord } from "../observed/power.ts";
import { latestPower, type PowerEvidence } from "../runs/power-latest.ts";
import { completeKey, type RunSummary } from "../runs/runs.ts";
import type { RuntimeContext } from "../runtime/context.ts";
import type { Incident } from "../state/incidents.ts";
import type { LedgerEntry } from "../state/ledger.ts";
import { activeSettings, settingsOf } from "../state/settings.ts";
import type { Mirrored } from "../store/mirror.ts";
import { bucketCopy } from "../store/typed-records.ts";
import type { SiteRecords } from "./site.ts";

/** A Node as the watch last reported it. */
export type NodeSeen = PowerEvidence["node"] & { readonly machine?: string | undefined };

/** Reads the records of the site from the fleet picture. */
export async function readSite(
  { clock, picture, restored, specs }: Pick<RuntimeContext, "clock" | "picture" | "restored" | "specs">,
  placeOf: SiteRecords["placeOf"],
  raised: SiteRecords["raised"],
  nodes: readonly NodeSeen[],
): Promise<SiteRecords> {
  const [index, entries, incidents, seen, settings, readAt] = await Promise.all([
    picture.records<RunSummary>("runs"),
    picture.records<LedgerEntry>("ledger"),
    picture.records<Incident>("incidents"),
    bucketCopy(picture, "seen"),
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
  const powerOf = (machine: string, last = powerRecord.in(seen, machine)) =>
    latestPower(last, { readAt, entry: ledger.get(machine), runs: runsOf.get(machine), node: nodeOf.get(machine) });
  const offOrSilent: PowerSeen[] = [];
  for (const last of powerRecord.allIn(seen)) {
    const power = powerOf(last.machine, last);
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
    isAlive: (machine) => healthOutline.in(seen, machine)?.os?.talos === "ours",
    isObserved(name) {
      const place = placeOf(name);
      return place !== undefined && (settingsOf({ name, pool: place.pool }, settings).trust ?? place.trust) === "observe";
    },
    offOrSilent,
    specs,
    placeOf,
    raised,
    paused: new Set(raised.flatMap(({ kind, machines }) => (kind === "storm" ? machines : []))),
    restored: restored(),
    ...activeSettings(settings, now, clock),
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
