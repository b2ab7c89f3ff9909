import { randomUUID } from "node:crypto";
import type { AuditEntry, AuditFilter, AuditPage, OperatorApi } from "#adapters/operator/port.ts";
import {
  auditNoted,
  createPause,
  type Entry,
  etcdSnapshotTaken,
  explain,
  hourMs,
  isEventOf,
  journalSubject,
  type LogRecord,
  machineQuarantined,
  outcomeOf,
  type RuntimeContext,
  readJournal,
  readNewest,
  runFinished,
  runOfSource,
  runParked,
  type StoredCloudEvent,
  undoneIn,
} from "#events";
import { readableEvent } from "./readable-event.ts";

type Runtime = Pick<RuntimeContext, "bus" | "clock" | "localProblems" | "log" | "site" | "specs" | "store">;
type Told = Omit<AuditEntry, "at" | "machine" | "seq">;

const itself = { kind: "automatic", who: "Lightsout" } as const;
/** How many events are read at a time. */
const atOnce = 250;
/** How many events are read for one page at most. */
const maxRead = 5000;

/** Reads a page of the audit log. The log is a view of the stored events, so it contains every request from every interface. */
export async function readAudit(runtime: Runtime, filter: AuditFilter): Promise<AuditPage> {
  const { after = 0, limit } = filter;
  const since = filter.since === undefined ? 0 : Date.parse(filter.since);
  const until = filter.until === undefined ? Number.POSITIVE_INFINITY : Date.parse(filter.until);
  const pause = createPause();
  const entries: AuditEntry[] = [];
  let { before } = filter;
  for (let read = 0; read < maxRead; read += atOnce) {
    const { older, records } = await readNewest(runtime.store.log, "events", { before, limit: atOnce });
    const recent = records.filter(({ seq, time }) => seq > after && time >= since);
    const found = await Promise.all(recent.filter(({ time }) => time < until).map((record) => entryOf(runtime, record)));
    entries.push(...found.flatMap((entry) => (entry && isWanted(entry, filter) ? entry : [])));
    if (entries.length > limit) return { entries: entries.slice(0, limit), next: entries[limit - 1]?.seq };
    if (!older || recent.length < records.length) return { entries };
    before = records.at(-1)?.seq;
    await pause();
  }
  return { entries, next: before };
}

function isWanted(entry: AuditEntry, filter: AuditFilter): boolean {
  const fits = (wanted: string | undefined, ...values: unknown[]) => wanted === undefined || values.flat().includes(wanted);
  return (
    (["who", "kind", "what"] as const).every((key) => fits(filter[key], entry[key])) &&
    fits(filter.door, entry.door, entry.door?.split("@")[0]) &&
    fits(filter.machine, entry.machine, entry.data.machines)
  );
}

async function entryOf(runtime: Runtime, record: LogRecord): Promise<AuditEntry | undefined> {
  const event = readableEvent(runtime, record);
  const told = event && (await toldBy(runtime, event));
  if (!told) return undefined;
  const { machine: named, nonce: _, ...data } = told.data;
  const ofRequest = () => (data.scope === "machine" ? data.name : machineOfRun(runtime, data.run));
  const machine = named ?? (told.kind === "request" && (await ofRequest()));
  return { seq: record.seq, at: new Date(record.time).toISOString(), ...told, ...(typeof machine === "string" && { machine }), data };
}

/** Looks up the machine of a run, because the event of an approval or a cancellation names only the run. */
async function machineOfRun({ specs, store }: Runtime, run: unknown): Promise<unknown> {
  if (typeof run !== "string" || !/^\w{1,64}$/.test(run)) return undefined;
  // A wildcard in place of the function would search all journals.
  const found = await Promise.all(specs.map(({ id }) => store.log.read("journal", journalSubject(id, run), { limit: 1 })));
  const started = found.flat()[0]?.data as Entry | undefined;
  return started?.is === "started" ? fieldsOf(started.event).machine : undefined;
}

const fieldsOf = ({ data }: StoredCloudEvent): AuditEntry["data"] => (typeof data === "object" ? { ...data } : { value: data });

function doorOf(site: string, { lsdoor, source }: StoredCloudEvent): string | undefined {
  const run = runOfSource(site, source);
  return lsdoor ?? (run && `run/${run}`);
}

async function toldBy(runtime: Runtime, event: StoredCloudEvent): Promise<Told | undefined> {
  const { lsactor, lsdoor, source, type } = event;
  const data = fieldsOf(event);
  if (isEventOf(runFinished, event) || isEventOf(runParked, event)) return ofRun(runtime, data);
  if ((lsactor ?? lsdoor) === undefined)
    return type === machineQuarantined.type || type === etcdSnapshotTaken.type ? { ...itself, what: type, data } : undefined;
  const sender = { who: lsactor ?? source, door: doorOf(runtime.site, event) };
  if (!isEventOf(auditNoted, event)) return { kind: "request", ...sender, what: type, data };
  const { what, ...rest } = data;
  return {
    kind: what === "refused" ? "refusal" : isRequestNote(what) ? "request" : "access",
    ...sender,
    what: String(what),
    data: rest,
  };
}

/** How a run has ended, with its actions. `undefined` if nobody requested the run and it performed no action. */
async function ofRun({ site, store }: Runtime, data: AuditEntry["data"]): Promise<Told | undefined> {
  const { reason, run, status = "parked" } = data;
  const what = String(data.function);
  const { entries } = await readJournal(store, journalSubject(what, String(run)));
  const [started] = entries;
  if (started?.is !== "started") return undefined;
  const who = started.event.lsactor;
  // Actions after the run was parked belong to the audit entry for the end of the run.
  const parked = status === "parked" ? entries.findIndex((entry) => entry.is === "parked" && entry.step === data.step) : -1;
  const acts = actsOf(parked === -1 ? entries : entries.slice(0, parked));
  if (who === undefined && acts.length === 0) return undefined;
  const by = who === undefined ? itself : ({ kind: "run", who } as const);
  return {
    ...by,
    door: doorOf(site, started.event),
    what,
    data: { machine: data.machine ?? fieldsOf(started.event).machine, status, acts, reason, run },
  };
}

/** Lists the actions of a run. An action that was given up before it was sent has no `intent` entry, so its step is named instead. */
const actsOf = (entries: readonly Entry[]): string[] =>
  entries.flatMap((intent) => {
    if (intent.is === "done" && undoneIn(intent) && !entries.some((one) => one.is === "intent" && one.step === intent.step))
      return `${intent.step} (not-done)`;
    if (intent.is !== "intent") return [];
    const { result = "cannot-tell" } = outcomeOf(entries, intent) ?? {};
    return result === "done" ? intent.verb : `${intent.verb} (${result})`;
  });

const maxPerHour = 100;

/**
 * Stores audit notes, and logs them. A viewer can cause any number of notes, so a Lightsout instance keeps at most 100 per hour for each
 * user and kind of note.
 */
export function createNotes({ bus, clock, log, site }: Runtime, usualIngress: string): OperatorApi["note"] {
  const counts = new Map<string, number>();
  let since = clock.mono();
  return ({ by, ingress = usualIngress, ...data }) => {
    if (clock.mono() - since >= hourMs) {
      since = clock.mono();
      counts.clear();
    }
    const key = `${by} ${data.what} ${isRequestNote(data.what) ? data.machine : ""}`;
    const count = (counts.get(key) ?? 0) + 1;
    counts.set(key, count);
    if (count > maxPerHour) return;
    const detail = data.detail.slice(0, 500) + (count === maxPerHour ? " (repeats are omitted for up to an hour)" : "");
    log.note("info", `${by}: ${data.what}: ${detail}`);
    bus
      .publish(auditNoted, { ...data, detail }, { id: randomUUID(), source: `lightsout/${site}/audit`, actor: by, ingress })
      .catch((error: unknown) => log.note("warn", `could not write "${by}: ${data.what}" to the audit log: ${explain(error)}`));
  };
}

/** Whether a note records a request, and not an access. */
const isRequestNote = (what: unknown): boolean => ["disarm", "console", "clear-outages", "reload"].includes(String(what));
