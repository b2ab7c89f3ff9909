import { type Clock, DeviceError } from "#events";
import type { Load } from "../../../scheduling/port.ts";
import type { KubeClient } from "../client.ts";
import { refusal } from "../failures.ts";
import { type FollowEvents, follow } from "../watch.ts";
import { createLoadIndex, isAbsent, isWithheld } from "./load.ts";
import type { Row, Table } from "./table.ts";

/** The times are those of `follow`. */
export interface WatchOptions {
  readonly clock: Clock;
  /** Changes are gathered on this clock. */
  readonly runtimeClock: Clock;
  readonly idleMs: number;
  readonly maxBackoffMs: number;
  readonly onProblem: (error: unknown) => void;
}

/** A running watch. */
export interface LoadWatch {
  seen(): Load | undefined;
  stop(): Promise<void>;
}

/** Changes within this time are reported together. */
const debounceMs = 10;
/** The API serves the pages of one list for five minutes. */
const listMs = 300_000;

/** Follows all collections of a `LoadIndex`. The load is unknown while one of them cannot be read, unless it is only withheld. */
export function watchLoad(client: KubeClient, options: WatchOptions, onChange: () => void): LoadWatch {
  const { runtimeClock, onProblem } = options;
  const index = createLoadIndex();
  const tables = Object.values(index.tables);
  const unread = new Set(tables);
  const stopped = new AbortController();
  let seen: Load | undefined;
  let due = false;

  const report = () => {
    const before = seen;
    seen = unread.size === 0 ? index.load() : undefined;
    if (seen !== before) onChange();
  };
  const reportSoon = async () => {
    if (due) return;
    due = true;
    try {
      await runtimeClock.sleep(debounceMs, stopped.signal);
      due = false;
      report();
    } catch (error) {
      seen = undefined;
      if (!stopped.signal.aborted) onProblem(error);
    }
  };

  const eventsOf = (table: Table<unknown>): FollowEvents => {
    /** The HTTP status of the failure that was logged last; 0 if there was no answer. */
    let logged: number | undefined;
    const all = (rows: readonly unknown[]) => {
      table.replace(rows as Row<unknown>[]);
      unread.delete(table);
      // An account may be allowed to list and not to watch.
      if (logged !== 403) logged = undefined;
      void reportSoon();
    };
    const set = (row: Row<unknown>) => {
      table.set(row);
      logged = undefined;
      void reportSoon();
    };
    return {
      all,
      changed: (object) => set(table.convert(object)),
      gone: (object) => set([table.convert(object)[0], undefined]),
      failed(error) {
        if (isAbsent(table.path, error)) return all([]);
        if (isWithheld(table, error)) {
          table.forget();
          unread.delete(table);
          return void reportSoon();
        }
        const { status = 0, message = "" } = refusal(error) ?? {};
        if (status !== logged) onProblem(status === 403 ? forbidden(message) : error);
        logged = status;
        unread.add(table);
        report();
      },
    };
  };

  const following = tables.map((table) =>
    follow({ ...options, client, path: table.path, list: { convert: table.convert, timeoutMs: listMs } }, eventsOf(table), stopped.signal),
  );
  return {
    seen: () => seen,
    async stop() {
      stopped.abort();
      await Promise.all(following);
    },
  };
}

const forbidden = (message: string) =>
  new DeviceError("LO_CLUSTER_REFUSED", { target: "the cluster", operation: "watch pods and devices", effect: "none" }, message, {
    hint: "Pools with `scale:` need more permissions: lightsout file rbac-scale.yaml | kubectl apply -f -",
  });
