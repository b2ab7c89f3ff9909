import { UnsupportedError } from "#events";
import { type Fields, link, text } from "../fields.ts";
import type { LogEntry } from "../port.ts";
import type { Client } from "./client.ts";
import { members, pagesOf } from "./collection.ts";
import { idOf, type Service } from "./discovery.ts";

/** Most entries to read from one log: BMCs keep some thousands. */
const maxEntries = 10_000;

/** An entry, and the number that gives its position in the log. */
interface Listed {
  readonly entry: LogEntry;
  readonly number: number;
}

/**
 * Reads the newest `limit` entries of the log that records power events, newest last. Throws `LO_UNSUPPORTED` if the BMC reports no event
 * log.
 */
export async function readLog(machine: string, client: Client, service: Service, limit: number, signal?: AbortSignal): Promise<LogEntry[]> {
  const entries = await findEntries(client, service, signal);
  if (entries === undefined) throw new UnsupportedError(machine, "event-log", "the BMC reports no event log");
  if (limit <= 0) return [];
  const found: Listed[] = [];
  const unread: { readonly path: string; readonly number: number }[] = [];
  for await (const page of pagesOf(client, entries, maxEntries, signal)) {
    for (const member of page) {
      const path = link(member);
      if (text(member, "Message") !== undefined) found.push(listedOf(member as Fields));
      else if (path !== undefined) unread.push({ path, number: trailing(path) });
    }
    // iDRAC lists the newest entries first, and has thousands of them in pages of 50.
    if (found.length >= limit && unread.length === 0 && isNewestFirst(found)) break;
  }
  // iLO lists members as links only. Their ids count up, so the newest entries have the highest numbers.
  const newest = unread.sort((a, b) => a.number - b.number).slice(-limit);
  for (const { path } of newest) found.push(listedOf((await client.get(path, signal)).body));
  return inOrder(found)
    .slice(-limit)
    .map(({ entry }) => entry);
}

const listedOf = (entry: Fields): Listed => ({ entry: entryOf(entry), number: trailing(text(entry, "Id") ?? "") });

/** Whether the log lists its newest entries first. BMCs use either order. */
function isNewestFirst(entries: readonly Listed[]): boolean {
  const [first, last] = [entries[0], entries.at(-1)];
  if (!first || !last) return false;
  const [from, to] = [first.entry.at, last.entry.at];
  return from !== undefined && to !== undefined && from !== to ? from > to : first.number > last.number;
}

/**
 * Sorts entries from oldest to newest. Uses dates only if every entry has one, because a BMC that lost its clock writes its newest entries
 * without a date.
 */
function inOrder(entries: readonly Listed[]): readonly Listed[] {
  const listed = isNewestFirst(entries) ? entries.toReversed() : entries;
  if (listed.some(({ entry }) => entry.at === undefined)) return listed;
  const at = ({ entry }: Listed) => Date.parse(entry.at ?? "");
  return listed.toSorted((a, b) => at(a) - at(b));
}

async function findEntries(client: Client, service: Service, signal?: AbortSignal): Promise<string | undefined> {
  const paths: string[] = [];
  for (const collection of service.logs) paths.push(...(await members(client, collection, signal)));
  const wanted = service.quirks.logs.flatMap((id) => paths.find((path) => idOf(path).toLowerCase() === id.toLowerCase()) ?? []);
  const chosen = wanted[0] ?? paths[0];
  return chosen === undefined ? undefined : link((await client.get(chosen, signal)).body, "Entries");
}

/**
 * The number at the end of an id or a path, or 0. Searches only the last 16 characters, because searching a long id would take quadratic
 * time.
 */
const trailing = (id: string): number => Number(/(\d{1,15})\/?$/.exec(id.slice(-16))?.[1] ?? 0);

/** The entry's date in ISO 8601. Ignores dates before 2001: a BMC whose clock was never set uses 1970 or 2000. */
function dateOf(entry: Fields): string | undefined {
  const ms = Date.parse(text(entry, "Created") ?? "");
  return Number.isNaN(ms) || ms < Date.UTC(2001, 0) ? undefined : new Date(ms).toISOString();
}

/** Converts a Redfish `LogEntry`. */
export function entryOf(entry: Fields): LogEntry {
  const message = text(entry, "Message") ?? text(entry, "MessageId") ?? "";
  const severity = text(entry, "Severity")?.toLowerCase();
  const power = powerMeaning(`${text(entry, "MessageId") ?? ""} ${message}`);
  const at = dateOf(entry);
  return {
    ...(at ? { at } : {}),
    severity: severity === "ok" || severity === "warning" || severity === "critical" ? severity : "unknown",
    message: message.slice(0, 500),
    ...(power ? { power } : {}),
    ...(saysOpened(entry) && { opened: true }),
  };
}

/** Whether an entry says that the chassis was opened, and not that it was closed or that its sensor was reset. */
function saysOpened(entry: Fields): boolean {
  const words = ["MessageId", "Message", "EntryCode"].map((field) => text(entry, field) ?? "").join(" ");
  const isAbout = /intru(sion|der)|(chassis|cover|hood) (is |was |has been )?(open|removed)/i.test(words);
  return isAbout && !/de-?assert|closed|cleared|reset|\bnormal|re-?armed|(en|dis)abled/i.test(words);
}

/**
 * What a message says about the machine's power, or `undefined`. If one power supply loses its input, this does not count as lost power:
 * the machine may run on the other supply.
 */
export function powerMeaning(message: string): LogEntry["power"] {
  if (/power ?(push ?)?button/i.test(message)) return "button";
  if (!/suppl|psu|redundan|\binput\b/i.test(message)) {
    if (/\b(ac|a\/c|mains|utility)[ _-]?(power)?[ _-]?(was |is |has been )?(lost|loss|fail)|power loss/i.test(message)) return "ac-lost";
    if (
      /\b(ac|a\/c|mains|utility)[ _-]?(power)?[ _-]?(was |is |has been )?(restor|return|appl|recover)|power restored to /i.test(message)
    ) {
      return "ac-restored";
    }
  }
  if (/(turn|power)(ed|ing)?[ -]?off|DCPowerOff|server power removed|soft[ -]?off/i.test(message)) return "turned-off";
  if (/(turn|power)(ed|ing)?[ -]?on\b|DCPowerOn\b|server power restored/i.test(message)) return "turned-on";
  return undefined;
}
