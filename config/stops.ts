import type { RuntimeLog, Stop } from "#events";

/** What has been started, so that it can be stopped in the reverse order. */
export interface Stops {
  started(stop: Stop): void;
  /** Like `started`, for a part that has `close`. Returns the part. */
  opened<Part extends { close(): Promise<void> }>(part: Part): Part;
  /** A stop that fails is logged, and the others follow. */
  stopAll(): Promise<void>;
}

/** Creates an empty list of stops. */
export function createStops(log: Pick<RuntimeLog, "note">): Stops {
  const stops: Stop[] = [];
  return {
    started: (stop) => void stops.unshift(stop),
    opened(part) {
      stops.unshift(() => part.close());
      return part;
    },
    async stopAll() {
      for (const stop of stops) await stop().catch((error) => log.note("warn", `while stopping: ${String(error)}`));
    },
  };
}
