import type { EventStore, Stop } from "../store/store.ts";
import type { FakeClock } from "./fake-time.ts";
import { createPortWrapper, type Listener } from "./port-wrapper.ts";

/**
 * A point at which a process can be killed or stopped: just before a call is sent, or after the call was carried out and before its
 * response arrives.
 */
export interface Point {
  readonly index: number;
  /** Such as `"before journal.append intent"` or `"after power.off"`. */
  readonly label: string;
}

/**
 * One life of a worker process, seen through its calls to the store and the ports. At any point the process can be killed (no call is sent,
 * no response arrives and no timer fires ever again) or stopped and resumed (the same, but only for a while).
 */
export interface Incarnation {
  readonly store: EventStore;
  readonly ports: Readonly<Record<string, unknown>>;
  readonly clock: FakeClock;
  kill(): void;
  /** @param options.guest the clocks stand still too, as those of a virtual machine that is paused */
  stop(options?: { guest?: boolean }): void;
  resume(): void;
}

/** @param onPoint called at every point, in order. It may kill or stop the incarnation there */
export function createIncarnation(options: {
  store: EventStore;
  ports: Readonly<Record<string, unknown>>;
  clock: FakeClock;
  onPoint: (point: Point, self: Incarnation) => void;
}): Incarnation {
  const { store, clock, onPoint } = options;
  let state: "live" | "stopped" | "dead" = "live";
  let index = 0;
  let waiting: (() => void)[] = [];
  const subscriptions: Stop[] = [];
  const consumers: { open(): Promise<Stop>; stop: Stop }[] = [];

  /** Resolves at once while the process is live. If the process is stopped, resolves when it is resumed. If it is dead, never resolves. */
  const live = async (): Promise<void> => {
    while (state !== "live") {
      await new Promise<void>((resolve) => {
        if (state === "stopped") waiting.push(resolve);
      });
    }
  };
  const point = (label: string) => onPoint({ index: index++, label }, self);
  // A live process skips this `await`: it costs as much as a call, and one history makes millions of calls.
  const call = async <Result>(label: string, work: () => Promise<Result>): Promise<Result> => {
    point(`before ${label}`);
    if (state !== "live") await live();
    try {
      return await work();
    } finally {
      point(`after ${label}`);
      if (state !== "live") await live();
    }
  };
  const succeed = <Result>(result: Result) => (state === "live" ? result : live().then(() => result));
  const fail = async (error: unknown): Promise<never> => {
    if (state !== "live") await live();
    throw error;
  };
  const read = <Result>(work: () => Promise<Result>): Promise<Result> =>
    (state === "live" ? work() : live().then(work)).then(succeed, fail);
  const subscribe = async (open: Promise<Stop>): Promise<Stop> => {
    const stop = await open;
    subscriptions.push(stop);
    // The process died while it subscribed, so nobody else would end the subscription.
    if (state === "dead") void stop();
    return stop;
  };

  const { log, kv } = store;
  /** Wraps a callback that a process gives to a port. Calls wait while the process is stopped, and are dropped once it is dead. */
  const whileLive =
    (listener: Listener): Listener =>
    (...args) =>
      state === "live" ? listener(...args) : live().then(() => listener(...args));
  const wrap = createPortWrapper(call, whileLive);
  const self: Incarnation = {
    clock,
    store: {
      kind: store.kind,
      ...(store.signer && { signer: store.signer }),
      log: {
        append: (stream, subject, data, how) => call(`${stream}.append${factOf(data)}`, () => log.append(stream, subject, data, how)),
        read: (...args) => read(() => log.read(...args)),
        last: (...args) => read(() => log.last(...args)),
        position: (...args) => read(() => log.position(...args)),
        subjects: (...args) => read(() => log.subjects(...args)),
        purge: (...args) => read(() => log.purge(...args)),
        trim: (...args) => read(() => log.trim(...args)),
        follow: (stream, filter, after, onRecord) =>
          subscribe(log.follow(stream, filter, after, (record) => void live().then(() => onRecord(record)))),
        consume: async (stream, filter, name, handle) => {
          const open = () => log.consume(stream, filter, name, (record) => read(() => handle(record)));
          const consumer = { open, stop: await open() };
          consumers.push(consumer);
          if (state === "stopped") void consumer.stop();
          return subscribe(Promise.resolve(() => consumer.stop()));
        },
      },
      kv: {
        get: (bucket, key) => read(() => kv.get(bucket, key)),
        list: (bucket, after) => read(() => kv.list(bucket, after)),
        put: (bucket, ...args) =>
          quiet.has(bucket) ? read(() => kv.put(bucket, ...args)) : call(`${bucket}.put`, () => kv.put(bucket, ...args)),
        delete: (bucket, ...args) =>
          quiet.has(bucket) ? read(() => kv.delete(bucket, ...args)) : call(`${bucket}.delete`, () => kv.delete(bucket, ...args)),
        watch: (bucket, onChange) => subscribe(kv.watch(bucket, (key) => void live().then(() => onChange(key)))),
      },
      health: () => read(() => store.health()),
      close: async () => undefined,
    },
    ports: Object.fromEntries(Object.entries(options.ports).map(([name, port]) => [name, wrap(name, port)])),
    kill() {
      state = "dead";
      clock.kill();
      for (const stop of subscriptions) void stop();
    },
    stop(options) {
      state = "stopped";
      clock.stop(options);
      // The store takes back records that a silent consumer has not acknowledged.
      for (const consumer of consumers) void consumer.stop();
    },
    resume() {
      if (state !== "stopped") return;
      state = "live";
      clock.resume();
      for (const consumer of consumers) void consumer.open().then((stop) => Object.assign(consumer, { stop }));
      const resumed = waiting;
      waiting = [];
      for (const go of resumed) go();
    },
  };
  return self;
}

/** Runs do not depend on heartbeats and the index of runs, so a crash there is the same as a crash at the point before or after. */
const quiet = new Set(["leases", "runs"]);

const factOf = (data: unknown): string => {
  const fact = data as { is?: string; type?: string } | null;
  return fact?.is ? ` ${fact.is}` : fact?.type ? ` ${fact.type}` : "";
};
