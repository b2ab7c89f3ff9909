import { AsyncResource } from "node:async_hooks";
import { type Clock, isMissedReading, minuteMs } from "#events";
import { createGovernor } from "../governor.ts";
import { type Client, isRefusal } from "./client.ts";
import { discover, type Service } from "./discovery.ts";
import type { Expected } from "./identity.ts";

/** The discovery of one BMC. A slow BMC needs a minute for it, so all readers share it, and an interrupted one is continued. */
export interface DiscoveryCache {
  service(client: Client, signal?: AbortSignal): Promise<Service>;
  /** The last discovery that succeeded, however old. */
  last(): Service | undefined;
  systemAnswered(): void;
  /** A refusal or a second failure in a row may mean new firmware, so the discovery is repeated. One missed reading means nothing. */
  systemFailed(error: unknown): void;
}

/** How long a discovery is used in which an optional resource has failed, and how long an interrupted one can be continued. */
const partialMs = 5 * minuteMs;

type Answers = Map<string, Awaited<ReturnType<Client["get"]>>>;

/** A client that asks for each resource only until it has got it. */
const remembering = (client: Client, answers: Answers): Client => ({
  ...client,
  async get(path, signal, maxBytes) {
    const answer = answers.get(path) ?? (await client.get(path, signal, maxBytes));
    answers.set(path, answer);
    return answer;
  },
  withProof: (proof) => remembering(client.withProof(proof), answers),
});

export function createDiscoveryCache(machine: string, expect: Expected, clock: Clock): DiscoveryCache {
  const queue = createGovernor({ machine, clock });
  const answers: Answers = new Map();
  let startedAt = 0;
  let last: Service | undefined;
  let validUntil = Number.NEGATIVE_INFINITY;
  let failures = 0;

  const current = (): Service | undefined => (clock.mono() <= validUntil ? last : undefined);

  const complete = async (client: Client, signal?: AbortSignal): Promise<Service> => {
    if (clock.mono() - startedAt > partialMs) answers.clear();
    if (answers.size === 0) startedAt = clock.mono();
    try {
      last = await discover(machine, remembering(client, answers), expect, signal);
    } catch (error) {
      if (!isMissedReading(error)) answers.clear();
      throw error;
    }
    answers.clear();
    failures = 0;
    validUntil = last.isPartial ? clock.mono() + partialMs : Number.POSITIVE_INFINITY;
    return last;
  };

  return {
    async service(client, signal) {
      const find = async (): Promise<Service> => current() ?? complete(client, signal);
      // The binding keeps the caller's priority for the requests.
      return current() ?? queue.turn("discovery", AsyncResource.bind(find), signal);
    },
    last: () => last,
    systemAnswered() {
      failures = 0;
    },
    systemFailed(error) {
      failures += 1;
      if (isRefusal(error) || failures > 1) validUntil = Number.NEGATIVE_INFINITY;
    },
  };
}
