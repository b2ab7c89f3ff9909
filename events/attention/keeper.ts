import { explain } from "../errors.ts";
import { isGpusKey } from "../gpus.ts";
import { isHealthKey } from "../health-key.ts";
import { isAlertsKey, isPowerKey } from "../power-seen.ts";
import { createControl } from "../runtime/control.ts";
import type { Bucket, Stop } from "../store.ts";

import { type AttentionOptions, createAttentionUpdate } from "./update.ts";

/** The list is updated at least this often, because some things need a person only after they have lasted for a while. */
const everyMs = 120_000;
/** The records from which the entries are derived. */
const causes: readonly Bucket[] = ["runs", "ledger", "incidents", "seen", "settings"];
const seenCauses = [isPowerKey, isAlertsKey, isGpusKey, isHealthKey];
/** How long to wait after a change before the next update, because many changes come at once. */
const gatherMs = 3000;

/**
 * Keeps the list of what needs a person up to date, until it is stopped. Only one worker, the one whose lease comes first, updates the
 * entries from the store and `sources`. What only this process knows comes from `own`, and leaves the list when the process ends.
 */
export function keepAttention(options: AttentionOptions): Stop {
  const { clock, log, picture } = options.runtime;
  const control = createControl(clock);
  let changed = false;
  const stopListening = picture.onChange((bucket, key) => {
    if (!causes.includes(bucket) || (bucket === "seen" && !seenCauses.some((isCause) => isCause(key)))) return;
    changed = true;
    control.wake();
  });
  /** Failures of the previous round and of this one. A failure is logged only in the first round in which it occurs. */
  let known = new Set<string>();
  let failures = new Set<string>();
  const noteFailure = (what: string, error: unknown) => {
    const message = `${what}: ${explain(error)}`;
    if (!known.has(message)) log.note("warn", message);
    failures.add(message);
    return undefined;
  };

  const update = createAttentionUpdate(options, (name, error) => noteFailure(`cannot find out what needs a person (${name})`, error));
  const keeping = (async () => {
    while (!control.ended) {
      changed = false;
      const dueInMs = await update().catch((error: unknown) => noteFailure("cannot update the list of what needs a person", error));
      [known, failures] = [failures, new Set()];
      await control.wait(Math.min(everyMs, Math.max(gatherMs, dueInMs ?? everyMs)));
      if (changed && !control.ended) await clock.sleep(gatherMs, control.signal).catch(() => undefined);
    }
  })();
  return async () => {
    control.end({ kind: "stopped" });
    control.abort.abort();
    stopListening();
    await keeping;
  };
}
