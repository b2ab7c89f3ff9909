import { setMaxListeners } from "node:events";
import type { Clock, Stop } from "#events";

/** The least time between two reads of one BMC. */
const apartMs = 10_000;
/** The least time between two reads of any BMCs, because all BMCs of a hall send an event when a feed fails. */
const stepMs = 10;

/** Reads a machine's power when its BMC sends an event, and once more later, because the event can come before the power changes. */
export function createRereads(
  clock: Clock,
  read: (machine: string, signal: AbortSignal) => Promise<void>,
): { hint(machine: string): void; stop: Stop } {
  const stopping = new AbortController();
  const { signal } = stopping;
  setMaxListeners(0, signal);
  const reading = new Map<string, Promise<unknown>>();
  const hinted = new Set<string>();
  let turnAt = Number.NEGATIVE_INFINITY;

  const follow = async (machine: string) => {
    for (let again = true; again || hinted.has(machine); ) {
      turnAt = Math.max(clock.mono(), turnAt + stepMs);
      await clock.sleep(turnAt - clock.mono(), signal);
      again = hinted.delete(machine);
      // The next poll reports what fails here.
      await read(machine, signal).catch(() => undefined);
      await clock.sleep(apartMs, signal);
    }
    reading.delete(machine);
  };
  return {
    hint(machine) {
      hinted.add(machine);
      if (!reading.has(machine)) reading.set(machine, Promise.allSettled([follow(machine)]));
    },
    async stop() {
      stopping.abort();
      await Promise.all(reading.values());
    },
  };
}
