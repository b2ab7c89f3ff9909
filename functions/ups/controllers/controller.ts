import {
  bucketCopy,
  createRecords,
  defineTimers,
  explain,
  isSameJson,
  type LedgerEntry,
  type Problem,
  powerRecord,
  type Round,
  type RuntimeContext,
  renderProblem,
  type SiteController,
  type Worker,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { feedsOf, type Supply, upsKey } from "../../shared/fleet/supplies.ts";
import { blackoutRecord } from "../../shared/records/blackout.ts";
import { isPastRuntime, nextSeen, type UpsSeen } from "../../shared/rules/ups/battery.ts";
import { nextUpsFaults } from "../../shared/rules/ups/ups-faults.ts";
import { supplyOf } from "../../shared/rules/ups/ups-status.ts";
import { problemsOfStuck, problemsOfUps } from "./problems.ts";
import { createReturn, createShutdown, findStranded } from "./sequences.ts";

/** After a longer pause between two readings, nobody knows what happened in between. */
const gapMs = 60_000;
/** While only the numbers of a reading change, it is stored this often. */
const storeEveryMs = 60_000;
/** How often the cluster is asked which machines hold storage. */
const askClusterMs = 300_000;
const storageKey = "ups-storage";

/** For each UPS: since when it has been on its current power source, and when it was last read. On the monotonic clock. */
const supplyTimers = defineTimers(() => new Map<string, { readonly on: UpsSeen["on"]; readonly since: number; readonly at: number }>());

/**
 * Reads every UPS, stores its state, and requests that machines are shut down and powered back on. Only the leader does this. A new leader
 * continues from the store, which has the stages that were reached and, in the ledger, the machines that were shut down.
 */
export function upsController(
  worker: Worker,
  ports: Pick<Ports, "inventory" | "policy" | "storage" | "supplies">,
  everyMs = 5000,
): SiteController {
  const { runtime } = worker;
  const { attention, clock, picture } = runtime;
  const { supplies } = ports;
  const readers = supplies.map((supply) => createReader(supply, runtime));
  const shutDown = createShutdown(worker, ports);
  const bringBack = createReturn(worker, ports);
  let told: readonly Problem[] | undefined;

  const reconcile = async ({ signal }: Round): Promise<void> => {
    const seen = await Promise.all(readers.map((read) => read(signal)));
    const [ledger, capacity] = await Promise.all([picture.records<LedgerEntry>("ledger"), picture.records<string[]>("capacity")]);
    const storage = new Set(capacity.get(storageKey)?.value);
    const round = { seen, ledger, storage, feedsOf: (machine: string) => feedsOf(machine, supplies, seen) };
    const powers = await bucketCopy(picture, "seen");
    const isBlackout = (await blackoutRecord.inPicture(picture))?.confirmed !== undefined;
    const entries = [
      ...seen.flatMap((one) => problemsOfUps(one, clock.now(), { ...findStranded(one, supplies, round, powers), isBlackout })),
      ...problemsOfStuck("off", await shutDown(round)),
      ...problemsOfStuck("back", await bringBack(round)),
    ];
    if (!told || !isSameJson(told, entries)) await attention.sync("ups", entries.map(renderProblem));
    told = entries;
  };
  return {
    name: "ups",
    task: "watch the UPS",
    runsOn: "leader",
    // A stopping instance still leads, so no other instance would react to a power failure.
    outlivesWorker: true,
    isCritical: true,
    everyMs,
    // A battery leaves no time for a backoff.
    retryMs: everyMs,
    lead: () => () => {
      told = undefined;
    },
    reconcile,
  };
}

/** Stores which machines hold storage, because the cluster cannot be asked for them when the power returns. */
export function upsStorageController(
  { picture, store }: Pick<RuntimeContext, "picture" | "store">,
  ports: Pick<Ports, "inventory" | "storage">,
): SiteController {
  const { inventory } = ports;
  const reconcile = async ({ signal }: Round): Promise<void> => {
    const found = [...(await ports.storage.nodes(signal)).keys()].flatMap((node) => inventory.byNode(node)?.name ?? []).toSorted();
    if ([...(await picture.records<LedgerEntry>("ledger")).values()].some(({ value }) => value.shed)) return;
    await createRecords<string[]>(store.kv, "capacity").change(storageKey, (now = []) => (isSameJson(now, found) ? undefined : found));
  };
  return {
    name: "ups-storage",
    task: "record which machines hold storage",
    runsOn: "all",
    // The UPS controller outlives the worker, and needs this record to order a shutdown.
    outlivesWorker: true,
    everyMs: askClusterMs,
    reconcile,
  };
}

/**
 * Returns a function that reads one UPS and stores its state. Durations are measured on the monotonic clock, and only while the UPS can be
 * read.
 */
function createReader(
  supply: Supply,
  { clock, log, picture, store }: Pick<RuntimeContext, "clock" | "log" | "picture" | "store">,
): (signal: AbortSignal) => Promise<UpsSeen> {
  const { device, name } = supply;
  const records = createRecords<UpsSeen>(store.kv, "capacity");
  const unread: UpsSeen = { name, on: "unknown" };
  const withoutNumbers = ({ at: _, reading, ...rest }: UpsSeen) => ({ ...rest, status: reading?.status ?? [] });
  const doMostBmcsAnswer = async (): Promise<boolean> => {
    const powers = powerRecord.allIn(await bucketCopy(picture, "seen")).filter(({ machine }) => supply.feeds.has(machine));
    return 2 * powers.filter(({ silent }) => silent).length <= powers.length;
  };
  let logged: UpsSeen["on"] | undefined;
  return async (signal) => {
    const reading = await device.read(signal).catch(explain);
    signal.throwIfAborted();
    const on = typeof reading === "string" ? "unknown" : supplyOf(reading);
    const at = clock.mono();
    const last = supplyTimers({ picture }).get(name);
    const same = last?.on === on && at - last.at < gapMs ? last : { since: at, at };
    // A few missed readings do not restart the timer.
    if (on !== "unknown") supplyTimers({ picture }).set(name, { on, since: same.since, at });
    const time = { now: clock.now(), sameMs: at - same.since, stepMs: at - same.at };
    const bmcsAnswer = on === "unknown" && (await doMostBmcsAnswer());
    const stored = await records.change(upsKey(name), (before = unread) => {
      const faults = nextUpsFaults(before.faults ?? [], reading, time.now);
      const read = nextSeen(before, reading, supply, time);
      const isOutlasted = bmcsAnswer && isPastRuntime(read, time.now);
      const next = { ...read, ...(faults.length > 0 && { faults }), ...(isOutlasted && { isOutlasted }) };
      return isSameJson(withoutNumbers(before), withoutNumbers(next)) && Math.abs((next.at ?? 0) - (before.at ?? 0)) < storeEveryMs
        ? undefined
        : next;
    });
    const seen = stored ?? unread;
    if (seen.on !== "unknown" && seen.on !== logged) {
      log.note(seen.on === "mains" ? "info" : "warn", `UPS ${name} is on ${seen.on}`);
      logged = seen.on;
    }
    return seen;
  };
}
