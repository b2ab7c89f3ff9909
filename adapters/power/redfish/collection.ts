import { DeviceError } from "#events";
import { at, type Fields, link, numeric, pathOf, text } from "../fields.ts";
import { type Client, isRefusal } from "./client.ts";
import { statusOfError } from "./reply.ts";

/** Most pages to read from one collection. */
const maxPages = 100;
/** Most members to read from a collection other than a log: a multi-node chassis lists dozens of systems. */
export const maxMembers = 1000;

/** The next page, if the page names one: as DSP0266 does, as OData does (Intel S2600BP), or by its number (iLO 4). */
function namedNext(page: Fields, collection: string): string | undefined {
  const [path = ""] = collection.split("?");
  for (const name of ["Members@odata.nextLink", "@odata.nextLink", "odata.nextLink"]) {
    const reference = text(page, name);
    const isRelative = reference !== undefined && /^(\.\/)?[^/:?]*\?/.test(reference);
    const next = isRelative ? pathOf(URL.parse(reference, `http://bmc${path}`)?.href) : (pathOf(at(page, name)) ?? link(page, name));
    if (next !== undefined) return next;
  }
  const number = numeric(page, "links", "NextPage", "page");
  return number === undefined ? undefined : `${path}?page=${number}`;
}

const nameOf = (member: unknown): string | undefined => link(member) ?? text(member, "Id");

/**
 * Yields the members of a collection page by page, until the caller stops. Throws `LO_BMC_PROTOCOL` (effect none) if the collection has
 * more than 100 pages or more than `most` members, or if a page links back to an earlier one. Without these limits, a faulty BMC could keep
 * a read running forever.
 *
 * @param onSkipped gets the error of a further page that may not exist
 */
export async function* pagesOf(
  client: Client,
  collection: string,
  most: number,
  signal?: AbortSignal,
  onSkipped?: (error: unknown) => void,
): AsyncGenerator<readonly unknown[]> {
  const read = new Set<string>();
  const endless = (why: string) =>
    new DeviceError("LO_BMC_PROTOCOL", { target: client.machine, operation: `GET ${collection}`, effect: "none" }, why, {
      hint: "Update the BMC's firmware, or restart the BMC",
    });
  let members = 0;
  let first: string | undefined;
  let isGuess = false;
  /** The collection says that all its members have been read. */
  let isCounted = false;
  for (let page: string | undefined = collection; page !== undefined; ) {
    if (read.has(page)) throw endless(`its pages form a loop: ${page} repeats after ${read.size} pages`);
    if (read.size === maxPages) throw endless(`it has more than ${maxPages} pages; ${members} members were read until then`);
    read.add(page);
    let body: Fields;
    try {
      ({ body } = await client.get(page, signal));
    } catch (error) {
      // Some firmware names a page after the last one.
      if (read.size > 1 && (isGuess || isCounted ? isRefusal(error) : statusOfError(error) === 404)) return onSkipped?.(error);
      throw error;
    }
    const found = at(body, "Members");
    const listed: readonly unknown[] = Array.isArray(found) ? found : [];
    // A BMC that ignores `$skip` sends the first page again.
    if (isGuess && nameOf(listed[0]) === first) return;
    if (read.size === 1) first = nameOf(listed[0]);
    members += listed.length;
    if (members > most) throw endless(`it lists at least ${members} members, and Lightsout reads at most ${most}`);
    yield listed;
    const count = numeric(body, "Members@odata.count");
    isCounted = count !== undefined && members >= count;
    // Some firmware names a next page on every page.
    if (listed.length === 0 && isCounted) return;
    page = namedNext(body, collection);
    isGuess = page === undefined && listed.length > 0 && members < (count ?? 0);
    if (isGuess) page = `${collection}${collection.includes("?") ? "&" : "?"}$skip=${members}`;
  }
}

/** The links of a collection's members, from all pages. Throws like `pagesOf`, here for more than 1,000 members. */
export async function members(client: Client, collection: string, signal?: AbortSignal): Promise<readonly string[]> {
  const found: string[] = [];
  for await (const page of pagesOf(client, collection, maxMembers, signal)) {
    for (const member of page) {
      const path = link(member);
      if (path !== undefined) found.push(path);
    }
  }
  return found;
}
