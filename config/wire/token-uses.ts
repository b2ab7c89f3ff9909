import type { TokenRow } from "#adapters/operator/port.ts";
import { type Clock, type EventStore, encodeToken, explain, type RuntimeLog } from "#events";
import { createRecords } from "#events/store/records.ts";
import type { Config } from "../schema/schema.ts";

type Use = NonNullable<TokenRow["lastUse"]>;

/** Records when and from where each token was last used. Writing this to the store never delays a request. */
export interface TokenUses {
  note(token: string, from: string): void;
  last(token: string): Promise<Use | undefined>;
  /** Writes the last uses to the store. */
  close(): Promise<void>;
}

/** The shortest time between two writes for the same token. */
const everyMs = 5 * 60_000;

export function createTokenUses(store: EventStore, clock: Clock, log: Pick<RuntimeLog, "note">): TokenUses {
  const records = createRecords<Use>(store.kv, "settings");
  const keyOf = (token: string) => `token.${encodeToken(token)}`;
  const noted = new Map<string, Use>();
  const writtenAt = new Map<string, number>();
  const newer = (one: Use | undefined, other: Use | undefined) => (one && other ? (one.at > other.at ? one : other) : (one ?? other));

  const write = async (token: string) => {
    writtenAt.set(token, clock.now());
    try {
      // Another worker may have stored a later use.
      await records.change(keyOf(token), (kept) => {
        const last = newer(noted.get(token), kept);
        return last === kept ? undefined : last;
      });
    } catch (error) {
      log.note("warn", `the last use of the token ${token} could not be saved: ${explain(error)}`);
    }
  };
  return {
    note(token, from) {
      const now = clock.now();
      noted.set(token, { at: new Date(now).toISOString(), from });
      if (now - (writtenAt.get(token) ?? Number.NEGATIVE_INFINITY) >= everyMs) void write(token);
    },
    last: async (token) => newer(noted.get(token), (await records.get(keyOf(token)))?.value),
    async close() {
      await Promise.all([...noted.keys()].map(write));
    },
  };
}

/** The configured tokens without their digests. */
export const tokenRows = (tokens: Config["http"]["tokens"], uses: Pick<TokenUses, "last">): Promise<TokenRow[]> =>
  Promise.all(
    tokens.map(async ({ expires, name, program, role }) => {
      const lastUse = await uses.last(name);
      return {
        name,
        role,
        ...(program && { program }),
        ...(expires !== undefined && { expires: new Date(expires).toISOString() }),
        ...(lastUse && { lastUse }),
      };
    }),
  );
