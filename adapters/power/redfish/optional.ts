import { type Fields, link } from "../fields.ts";
import { type Client, isAboutResource, isRefusal } from "./client.ts";
import { maxMembers, pagesOf } from "./collection.ts";
import { statusOfError } from "./reply.ts";

/** The members of a collection as its pages list them, up to the first page that failed. */
interface Listed {
  readonly members: readonly unknown[];
  readonly pages: number;
  readonly isWhole: boolean;
}

/** Reads of resources that may be missing although they are linked. */
export interface OptionalReads {
  /** An empty object if there is no path, or the resource is skipped. */
  one(path: string | undefined): Promise<Fields>;
  listed(collection: string, most?: number): Promise<Listed>;
  /** Like `listed`, but only the links. */
  members(collection: string | undefined): Promise<readonly string[]>;
  /** Makes any other reading optional: `undefined` if it is skipped. */
  attempt<Value>(reading: Promise<Value>): Promise<Value | undefined>;
  /** The errors of the reads that were skipped so far. */
  readonly failures: readonly unknown[];
  /** Whether a failure may be temporary. An empty result then means "unknown", not "none". */
  isIncomplete(): boolean;
}

/** The statuses of a resource that this BMC never serves. */
const permanent: readonly unknown[] = [400, 403, 404, 405, 410, 501];

/**
 * Skips a resource that the BMC refuses or garbles, and with `skipBusy` also a busy one. Network errors and a refused login are always
 * thrown, because they concern the whole BMC.
 */
export function optional(client: Client, signal: AbortSignal | undefined, { skipBusy = false } = {}): OptionalReads {
  const failures: unknown[] = [];
  const isSkipped = skipBusy ? isAboutResource : isRefusal;
  const skip = (error: unknown): undefined => {
    if (!isSkipped(error)) throw error;
    failures.push(error);
  };

  const listed = async (collection: string, most = maxMembers): Promise<Listed> => {
    const pages: (readonly unknown[])[] = [];
    let isWhole = true;
    try {
      for await (const page of pagesOf(client, collection, most, signal, skip)) pages.push(page);
    } catch (error) {
      skip(error);
      isWhole = false;
    }
    return { members: pages.flat(), pages: pages.length, isWhole };
  };

  return {
    async one(path) {
      if (path === undefined) return {};
      return (await client.get(path, signal).catch(skip))?.body ?? {};
    },
    listed,
    async members(collection) {
      if (collection === undefined) return [];
      return (await listed(collection)).members.flatMap((member) => link(member) ?? []);
    },
    attempt: (reading) => reading.catch(skip),
    failures,
    isIncomplete: () => failures.some((error) => !isRefusal(error) || !permanent.includes(statusOfError(error))),
  };
}
