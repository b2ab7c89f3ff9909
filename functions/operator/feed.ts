import { type EventFeed, type FeedFilter, type PublicEvent, redactedFor } from "#adapters/operator/port.ts";
import {
  auditNoted,
  type BuiltinType,
  builtinTypeOf,
  createPause,
  createSecrets,
  isEventOf,
  isObject,
  type Json,
  type LogRecord,
  type RuntimeContext,
  readNewest,
  type SiteSecrets,
  type StoredCloudEvent,
  stableId,
} from "#events";
import { readableEvent } from "./readable-event.ts";

type Runtime = Pick<RuntimeContext, "bus" | "clock" | "localProblems" | "site" | "specs" | "store">;

const pageSize = 250;
const maxSearched = 5000;

/** For a request that starts no run, only the audit log shows the full data. Viewers see just these fields, which describe its effect. */
const visibleFields: ReadonlyMap<string, readonly string[]> = new Map<BuiltinType, readonly string[]>([
  ["hold-requested", ["scope", "name", "reason", "until"]],
  ["hold-released", ["scope", "name"]],
  ["freeze-requested", ["reason"]],
  ["freeze-released", []],
  ["trust-changed", ["scope", "name", "trust"]],
  ["approval-decided", ["run", "step", "approve"]],
  ["run-cancel-requested", ["run"]],
  ["run-resume-requested", ["run", "step", "word"]],
  ["function-paused", ["function"]],
  ["function-resumed", ["function"]],
  ["problem-accepted", ["problem", "machines", "reason"]],
  ["acceptance-withdrawn", ["problem", "machines"]],
  ["off-attested", ["machine", "until"]],
  ["attestation-ended", ["machine"]],
]);

/** The data that a viewer may read; `undefined` if the event is not public. */
function visibleData({ specs }: Runtime, event: StoredCloudEvent): unknown {
  if (isEventOf(auditNoted, event)) return undefined;
  const fields = visibleFields.get(builtinTypeOf(event));
  if (fields) return Object.fromEntries(Object.entries(event.data ?? {}).filter(([name]) => fields.includes(name)));
  // An event that starts a run is public in full, because viewers can already read it in the run's journal.
  return event.lsdoor === undefined || specs.some(({ on }) => isEventOf(on, event)) ? event.data : undefined;
}

/** Builds a new envelope, because the stored one names the sender. */
function publicEventOf(runtime: Runtime, record: LogRecord): PublicEvent | undefined {
  const event = readableEvent(runtime, record);
  const data = event && visibleData(runtime, event);
  if (!event || data === undefined) return undefined;
  const { id, lsowner, lsversion, source, subject, type } = event;
  return {
    specversion: "1.0",
    id: stableId(source, id, type, subject),
    source: `lightsout/${runtime.site}`,
    type,
    subject,
    time: new Date(record.time).toISOString(),
    datacontenttype: "application/json",
    lsversion,
    ...(lsowner && { lsowner }),
    lsposition: record.seq,
    data: data as Json,
  };
}

function isWanted({ data, subject, type }: PublicEvent, filter: FeedFilter): boolean {
  if (filter.type !== undefined && !filter.type.split(",").includes(type)) return false;
  if (filter.machine === undefined || subject === filter.machine) return true;
  return isObject(data) && [data.machine, data.machines].flat().includes(filter.machine);
}

/** Creates the public feed. It only reads stored events, so no reader can delay an event or a run. */
export function createEventFeed(runtime: Runtime, secrets = createSecrets()): EventFeed {
  const { log } = runtime.store;
  const select = (records: readonly LogRecord[], filter: FeedFilter = {}): PublicEvent[] =>
    records.flatMap((record) => publicEventOf(runtime, record) ?? []).filter((event) => isWanted(event, filter));

  return redactedFor<EventFeed & Pick<SiteSecrets, "mask">>("viewer", {
    mask: secrets.mask,
    position: () => log.position("events"),
    async read(after) {
      const records = await log.read("events", ">", { after, limit: pageSize });
      return { events: select(records), position: records.at(-1)?.seq ?? after, isLast: records.length < pageSize };
    },
    async recent(filter, limit) {
      const position = await log.position("events");
      const pause = createPause();
      const found: PublicEvent[] = [];
      let before: number | undefined = position + 1;
      for (let searched = 0; before !== undefined && searched < maxSearched && found.length < limit; searched += pageSize) {
        const { older, records } = await readNewest(log, "events", { before, limit: pageSize });
        found.push(...select(records, filter));
        before = older ? records.at(-1)?.seq : undefined;
        await pause();
      }
      return { events: found.slice(0, limit).reverse(), position };
    },
    follow: (filter, after, onEvent) =>
      log.follow("events", ">", after, (record) => {
        for (const event of select([record], filter)) onEvent(event);
      }),
  });
}
