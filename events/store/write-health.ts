import type { Clock } from "../util/clock.ts";
import { explain, LightsoutError } from "../util/errors.ts";
import type { EventStore } from "./store.ts";

/** Writes to one stream or bucket must fail for this long. An election on NATS takes seconds. */
const failingMs = 60_000;
/** A failure that is not repeated within this time is forgotten. */
const forgetMs = 6 * 60_000;
/** These errors are about one record, not about the store. */
const recordErrors = ["LO_STORE_TOO_BIG", "LO_STORE_NAME"];

interface Failure {
  readonly firstAt: number;
  readonly lastAt: number;
  readonly why: string;
}

/** Makes `health` report a store that answers but keeps rejecting writes, for example because of a quota or a revoked permission. */
export function withWriteHealth<Store extends EventStore>(store: Store, clock: Clock): Store {
  /** The streams and buckets whose last write has failed. */
  const failures = new Map<string, Failure>();
  const isRecent = ({ lastAt }: Failure): boolean => clock.mono() - lastAt < forgetMs;

  function track<Result>(target: string, write: Promise<Result>, wasWritten: (result: Result) => boolean): Promise<Result> {
    write.then(
      (result) => {
        // The others probably had the same cause, and some are rarely written. Those that still fail are noted again.
        if (failures.has(target) && wasWritten(result)) failures.clear();
      },
      (error: unknown) => {
        if (error instanceof LightsoutError && recordErrors.includes(error.code)) return;
        const before = failures.get(target);
        const lastAt = clock.mono();
        failures.set(target, { firstAt: before && isRecent(before) ? before.firstAt : lastAt, lastAt, why: explain(error) });
      },
    );
    return write;
  }

  const tracked: Pick<EventStore, "health" | "kv" | "log"> = {
    log: { ...store.log, append: (stream, ...rest) => track(`stream ${stream}`, store.log.append(stream, ...rest), ({ ok }) => ok) },
    kv: { ...store.kv, put: (bucket, ...rest) => track(`bucket ${bucket}`, store.kv.put(bucket, ...rest), Boolean) },
    async health() {
      const health = await store.health();
      // A store that knows the cause also knows when it is over.
      if (!health.ok) failures.clear();
      const lasting = [...failures.values()].find((failure) => isRecent(failure) && failure.lastAt - failure.firstAt >= failingMs);
      return lasting ? { ok: false, detail: `${store.kind}: writes fail: ${lasting.why}` } : health;
    },
  };
  return { ...store, ...tracked };
}
