import { DeviceError, UnsupportedError } from "#events";
import { at, type Fields, fields, link, numeric, text, texts } from "../fields.ts";
import type { LogEntry } from "../port.ts";
import type { Client } from "./client.ts";
import { members, pagesOf } from "./collection.ts";
import type { Service } from "./discovery.ts";
import { entryOf } from "./log-entry.ts";
import { inOrder, isNewestFirst, type Listed, newestOf } from "./log-order.ts";
import { optional } from "./optional.ts";
import { idOf, isSamePath } from "./paths.ts";
import { statusOfError } from "./reply.ts";
import type { Quirks } from "./vendors.ts";

/** Most entries to read from one log: BMCs keep some thousands. */
const maxEntries = 10_000;
const maxLogs = 12;
/** How far back a further log is searched for its last entry about power, if it lists the newest first. */
const searched = 250;
/** Ids of log services that hold no events, but dumps, POST codes or the output of programs. */
const noEvents = /dump|journal|postcode|diagnostic|hostlogger|debug|fault|fdr/i;

/**
 * Reads the newest `limit` events, newest last: all entries of the log of the hardware, and from the other logs those about power and the
 * case. Many BMCs keep these in a log of their own, among hundreds of logins. Throws `LO_UNSUPPORTED` if the BMC reports no event log.
 *
 * @param only reads only such entries, and only from logs that still take new ones
 */
export async function readLog(
  machine: string,
  client: Client,
  service: Service,
  limit: number,
  signal?: AbortSignal,
  only?: (entry: LogEntry) => boolean,
): Promise<LogEntry[]> {
  const { attempt, failures, one } = optional(client, signal, { skipBusy: true });
  const paths: string[] = [];
  for (const collection of service.logs) paths.push(...((await attempt(members(client, collection, signal))) ?? []));
  const logs: (readonly LogEntry[])[] = [];
  for (const path of withEvents(paths, service.quirks)) {
    const log = await one(path);
    const collection = link(log, "Entries");
    if (collection === undefined || (only && !(await attempt(takesEntries(client, log, collection, signal))))) continue;
    const isMain = logs.every(({ length }) => length === 0) && !/audit/i.test(idOf(path));
    const entries = await attempt(readEntries(client, service, { collection, limit, isMain }, signal));
    if (entries) logs.push(isMain && !only ? entries : entries.filter(only ?? isTelling));
  }
  const refusals = failures.filter((error) => statusOfError(error) !== 404);
  // An empty answer would say that nothing has happened.
  if (refusals.length > 0 && logs.every(({ length }) => length === 0)) throw refusals[0];
  if (logs.length === 0 && service.isPartial) {
    const about = { target: machine, operation: "read event log", effect: "none" } as const;
    throw new DeviceError("LO_BMC_BUSY", about, "the BMC's log service failed", { hint: "Try again in five minutes" });
  }
  if (logs.length === 0) throw new UnsupportedError(machine, "event-log", "the BMC reports no event log");
  return newestOf(logs, limit);
}

/** False for a log that is turned off, or that is full and does not wrap. */
async function takesEntries(client: Client, log: Fields, collection: string, signal?: AbortSignal): Promise<boolean> {
  if (at(log, "ServiceEnabled") === false) return false;
  const most = numeric(log, "MaxNumberOfRecords");
  if (!most || text(log, "OverWritePolicy") === "WrapsWhenFull") return true;
  return (numeric((await client.get(collection, signal)).body, "Members@odata.count") ?? most) < most;
}

const isTelling = ({ opened, power }: LogEntry): boolean => opened === true || power !== undefined;

/** The log services that may hold events; first those that the vendor's quirks name. */
function withEvents(paths: readonly string[], { logs, repeatingLog }: Quirks): readonly string[] {
  const named = logs.flatMap((id) => paths.filter((path) => idOf(path).toLowerCase() === id.toLowerCase()));
  return [...new Set([...named, ...paths.filter((path) => !noEvents.test(idOf(path)) && idOf(path) !== repeatingLog)])].slice(0, maxLogs);
}

/** At least the newest `limit` entries of one log, newest last. */
async function readEntries(
  client: Client,
  service: Service,
  { collection, limit, isMain }: { readonly collection: string; readonly limit: number; readonly isMain: boolean },
  signal?: AbortSignal,
): Promise<LogEntry[]> {
  if (limit <= 0) return [];
  const found: Listed[] = [];
  const unread: string[] = [];
  const add = (body: Fields): void => {
    const entry = entryOf(body);
    const id = text(body, "Id") ?? "";
    if (Object.keys(body).length === 0 || (entry.power !== undefined && isAboutOther(body, service))) return;
    found.push({ entry, number: /^\d{1,15}$/.test(id) ? Number(id) : undefined });
  };
  for await (const page of pagesOf(client, collection, maxEntries, signal)) {
    for (const member of page) {
      const path = link(member);
      if (["Message", "MessageId", "SensorType"].some((name) => text(member, name) !== undefined)) add(fields(member));
      else if (path !== undefined && text(member, "Created") === undefined) unread.push(path);
    }
    // iDRAC lists the newest entries first, and has thousands of them in pages of 50.
    const isEnough = isMain || found.length >= searched || found.some(({ entry }) => isTelling(entry));
    if (isEnough && found.length >= limit && unread.length === 0 && isNewestFirst(found)) break;
  }
  // iLO lists members as links only. Their ids count up, so the newest entries have the highest numbers.
  for (const path of unread.sort((one, other) => trailing(one) - trailing(other)).slice(-limit))
    add(await optional(client, signal).one(path));
  return inOrder(found).map(({ entry }) => entry);
}

/** Whether an entry names another machine of the BMC: the nodes of a blade share one log. */
function isAboutOther(entry: Fields, { others }: Service): boolean {
  const named = [
    link(entry, "Links", "OriginOfCondition"),
    ...texts(entry, "MessageArgs"),
    ...(text(entry, "Message")?.split(/[\s'"`,]+/) ?? []),
  ];
  return named.some((name) => name?.startsWith("/") && others.some((other) => isSamePath(name, other)));
}

/**
 * The number at the end of a path, or 0. Searches only the last 16 characters, because searching a long path would take quadratic time.
 */
const trailing = (path: string): number => Number(/(\d{1,15})\/?$/.exec(path.slice(-16))?.[1] ?? 0);
