import { DeviceError } from "#events";
import { at, type Fields, link, pathOf } from "../fields.ts";
import type { Client } from "./client.ts";

/** Most pages to read from one collection. */
const maxPages = 100;
/** Most members to read from a collection other than a log: a multi-node chassis lists dozens of systems. */
const maxMembers = 1000;

/**
 * Yields the members of a collection page by page, until the caller stops. Throws `LO_BMC_PROTOCOL` (effect none) if the collection has
 * more than 100 pages or more than `most` members, or if a page links back to an earlier one. Without these limits, a faulty BMC could keep
 * a read running forever.
 */
export async function* pagesOf(client: Client, collection: string, most: number, signal?: AbortSignal): AsyncGenerator<readonly unknown[]> {
  const read = new Set<string>();
  const endless = (why: string) =>
    new DeviceError("LO_BMC_PROTOCOL", { target: client.machine, operation: `GET ${collection}`, effect: "none" }, why, {
      hint: "Update the BMC's firmware, or restart the BMC",
    });
  let members = 0;
  for (let page: string | undefined = collection; page !== undefined; ) {
    if (read.has(page)) throw endless(`its pages form a loop: after ${read.size} of them, ${page} comes again`);
    if (read.size === maxPages) throw endless(`it has more than ${maxPages} pages; ${members} members were read until then`);
    read.add(page);
    const { body }: { body: Fields } = await client.get(page, signal);
    const found = at(body, "Members");
    const listed: readonly unknown[] = Array.isArray(found) ? found : [];
    members += listed.length;
    if (members > most) throw endless(`it lists at least ${members} members, and Lightsout reads at most ${most}`);
    yield listed;
    page = pathOf(at(body, "Members@odata.nextLink"));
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
