import { outcomeOfRun, type RunSummary, type RuntimeContext, shareReadings } from "#events";
import { changing } from "./survey.ts";

/** What has refused a change, such as unhealthy storage, may be over after this time. */
const holdsMs = 3_600_000;
/** How many finished runs a worker reads when it starts. */
const lookBack = 1000;

const changers = new Set([...changing.one, ...changing.many]);

/**
 * Returns a function that lists the changes that were refused lately, and not tried again. Each call reads only the runs that have ended
 * since the last one.
 */
export function followRefusals({ clock, store }: Pick<RuntimeContext, "clock" | "store">): () => Promise<readonly RunSummary[]> {
  const refused = new Map<string, RunSummary>();
  let after: number | undefined;
  return shareReadings(async () => {
    const until = await store.log.position("runs");
    after ??= Math.max(0, until - lookBack);
    for (const { data } of until > after ? await store.log.read("runs", "*.*", { after }) : []) {
      const run = data as unknown as RunSummary;
      if (!changers.has(run.function)) continue;
      refused.delete(`${run.function} ${run.key}`);
      if (outcomeOfRun(run)?.status === "refused") refused.set(`${run.function} ${run.key}`, run);
    }
    after = until;
    for (const [key, { updatedAt }] of refused) if (clock.now() - Date.parse(updatedAt) > holdsMs) refused.delete(key);
    return [...refused.values()];
  });
}
