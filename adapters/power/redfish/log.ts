import { UnsupportedError } from "#events";
import { type Fields, fields, link, text, texts } from "../fields.ts";
import type { LogEntry } from "../port.ts";
import { type Client, isRefusal, optional } from "./client.ts";
import { optionalMembers, pagesOf } from "./collection.ts";
import type { Service } from "./discovery.ts";
import { entryOf } from "./log-entry.ts";
import { inOrder, isNewestFirst, type Listed, newestOf } from "./log-order.ts";
import { idOf, isSamePath } from "./systems.ts";

/** Most entries to read from one log: BMCs keep some thousands. */
const maxEntries = 10_000;
const maxLogs = 12;
/** Ids of log services that hold no events, but dumps, POST codes or the output of programs. */
const noEvents = /dump|journal|postcode|diagnostic|hostlogger|debug|fault|fdr/i;

/**
 * Reads the newest `limit` events, newest last: all entries of the log of the hardware, and from the other logs those about power and the
 * case. Many BMCs keep these in a log of their own, among hundreds of logins. Throws `LO_UNSUPPORTED` if the BMC reports no event log.
 */
export async function readLog(machine: string, client: Client, service: Service, limit: number, signal?: AbortSignal): Promise<LogEntry[]> {
  const logs: (readonly LogEntry[])[] = [];
  const refusals: unknown[] = [];
  for (const path of await findLogs(client, service, signal)) {
    try {
      const collection = link((await client.get(path, signal)).body, "Entries");
      if (collection === undefined) continue;
      const entries = limit > 0 ? await readEntries(client, service, collection, limit, signal) : [];
      const isMain = logs.every(({ length }) => length === 0) && !/audit/i.test(idOf(path));
      logs.push(isMain ? entries : entries.filter(({ opened, power }) => opened || power));
    } catch (error) {
      if (!isRefusal(error)) throw error;
      refusals.push(error);
    }
  }
  if (logs.length === 0) throw refusals[0] ?? new UnsupportedError(machine, "event-log", "the BMC reports no event log");
  return newestOf(logs, limit);
}

/** The paths of the log services that may hold events; first those that the vendor's quirks name. */
async function findLogs(client: Client, { logs, quirks }: Service, signal?: AbortSignal): Promise<readonly string[]> {
  const paths: string[] = [];
  for (const collection of logs) paths.push(...(await optionalMembers(client, collection, signal)));
  const named = quirks.logs.flatMap((id) => paths.filter((path) => idOf(path).toLowerCase() === id.toLowerCase()));
  return [...new Set([...named, ...paths.filter((path) => !noEvents.test(idOf(path)))])].slice(0, maxLogs);
}

/** At least the newest `limit` entries of one log, newest last. */
async function readEntries(client: Client, service: Service, collection: string, limit: number, signal?: AbortSignal): Promise<LogEntry[]> {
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
    if (found.length >= limit && unread.length === 0 && isNewestFirst(found)) break;
  }
  // iLO lists members as links only. Their ids count up, so the newest entries have the highest numbers.
  for (const path of unread.sort((one, other) => trailing(one) - trailing(other)).slice(-limit)) add(await optional(client, path, signal));
  return inOrder(found).map(({ entry }) => entry);
}

/** Whether an entry names another machine of the BMC: the nodes of a blade share one log. */
function isAboutOther(entry: Fields, { others }: Service): boolean {
  const named = [link(entry, "Links", "OriginOfCondition"), ...texts(entry, "MessageArgs"), ...(text(entry, "Message")?.split(" ") ?? [])];
  return named.some((name) => name?.startsWith("/") && others.some((other) => isSamePath(name, other)));
}

/**
 * The number at the end of a path, or 0. Searches only the last 16 characters, because searching a long path would take quadratic time.
 */
const trailing = (path: string): number => Number(/(\d{1,15})\/?$/.exec(path.slice(-16))?.[1] ?? 0);
