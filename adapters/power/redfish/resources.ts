import { type Fields, fields, link } from "../fields.ts";
import type { Client } from "./client.ts";
import { optional } from "./optional.ts";

/** Most resources to ask for in one reading. A GB200 needs about 250. */
const maxRequests = 1000;
/** Most members of one collection of parts. */
const maxParts = 512;

/** Reads optional resources, each only once. One that cannot be read is an empty object. */
export interface Resources {
  one(path: string | undefined): Promise<Fields>;
  /** The links of a collection's members. */
  members(collection: string | undefined): Promise<readonly string[]>;
  /** The members of a collection, from all its pages. An empty object stands for each member or page that cannot be read. */
  all(collection: string | undefined): Promise<readonly Fields[]>;
  /** Whether a resource could not be read for a reason that may pass. */
  isIncomplete(): boolean;
}

/** Whether a member of a collection is only a link to its resource. */
export const isLinkOnly = (member: Fields): boolean => Object.keys(member).every((key) => key.startsWith("@odata."));

/**
 * The resources of one reading. Rejects only if the BMC as a whole fails.
 *
 * @param expand the query that makes a collection include its members; empty if the service has none
 */
export function createResources(client: Client, expand: string, signal?: AbortSignal): Resources {
  const known = new Map<string, Fields>();
  const read = optional(client, signal, { skipBusy: true });
  let left = maxRequests;

  const one = async (path: string | undefined): Promise<Fields> => {
    if (path === undefined) return {};
    const body = known.get(path) ?? (await ask(path));
    known.set(path, body);
    return body;
  };
  const ask = async (path: string): Promise<Fields> => {
    if (left <= 0) return {};
    left -= 1;
    return read.one(path);
  };

  const listed = async (path: string): Promise<{ readonly found: readonly Fields[]; readonly isWhole: boolean }> => {
    if (left <= 0) return { found: [], isWhole: false };
    const { isWhole, members, pages } = await read.listed(path, maxParts);
    left -= isWhole ? pages : pages + 1;
    return { found: members.map((member) => fields(member)), isWhole };
  };

  return {
    one,
    members: read.members,
    isIncomplete: read.isIncomplete,
    async all(collection) {
      if (collection === undefined) return [];
      const expanded = expand === "" || collection.includes("?") ? undefined : await listed(`${collection}?${expand}`);
      const { found, isWhole } = expanded?.isWhole ? expanded : await listed(collection);
      const members: Fields[] = [];
      for (const member of found) {
        const path = link(member);
        if (path !== undefined && !isLinkOnly(member)) known.set(path, member);
        members.push(isLinkOnly(member) ? await one(path) : member);
      }
      return isWhole ? members : [...members, {}];
    },
  };
}
