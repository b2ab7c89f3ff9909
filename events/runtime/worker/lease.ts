import { holdLease, type KnownMachines, type Lease, type LeaseTimes } from "../../store/leases.ts";
import type { EventStore } from "../../store/store.ts";
import type { Clock } from "../../util/clock.ts";
import { explain } from "../../util/errors.ts";
import type { RuntimeLog } from "../context.ts";

/** A worker's lease. If another worker removes the lease, this worker takes a new one under a new id. */
export interface WorkerLease {
  /** The worker's current id, which it writes into journals; empty before `begin`. */
  worker(): string;
  /** Whether this worker has or had the id. */
  isOwn(worker: string): boolean;
  /**
   * Takes the first lease. Rejects when the store does not answer.
   *
   * @param onLost called whenever the lease is lost, before a new one is requested, because other workers may now take over every run
   */
  begin(onLost: () => void): Promise<void>;
  /** Resolves immediately while the worker holds a lease. After a loss, resolves when it holds the next one or has ended. */
  held(): Promise<void>;
  end(): Promise<void>;
}

const againMs = 1000;

export function createWorkerLease(options: {
  store: EventStore;
  clock: Clock;
  times: LeaseTimes;
  log: RuntimeLog;
  machines: KnownMachines | undefined;
}): WorkerLease {
  const { store, clock, times, log, machines } = options;
  const over = new AbortController();
  let lease: Lease | undefined;
  const ids = new Set<string>();
  let renewed: Promise<void> = Promise.resolve();

  const take = async (onLost: () => void) => {
    const lost = () => {
      onLost();
      renewed = renew(onLost);
    };
    lease = await holdLease(store, clock, times, lost, machines);
    ids.add(lease.worker);
  };
  const renew = async (onLost: () => void): Promise<void> => {
    while (!over.signal.aborted) {
      try {
        return await take(onLost);
      } catch (error) {
        log.note("warn", `no new lease yet: ${explain(error)}`);
        await clock.sleep(againMs, over.signal).catch(() => undefined);
      }
    }
  };
  return {
    worker: () => lease?.worker ?? "",
    isOwn: (worker) => ids.has(worker),
    begin: take,
    held: () => renewed,
    async end() {
      over.abort();
      await renewed;
      await lease?.end();
    },
  };
}
