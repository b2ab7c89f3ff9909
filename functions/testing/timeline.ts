import type { Clock } from "#events";

/** The events that happen in the fake world by themselves, in chronological order. A due event runs only when the world is next read. */
export interface Timeline {
  /** Milliseconds on the world's monotonic clock. During an event, the time at which the event was due. */
  now(): number;
  /** The same time on the wall clock, in milliseconds since the epoch. */
  date(): number;
  /** Schedules an event this many milliseconds from now. */
  after(ms: number, happen: () => void): void;
  /** Runs all events that are due, and returns the time. Everything that reads the world's state calls this first. */
  catchUp(): number;
}

export function createTimeline(clock: Clock): Timeline {
  /** The scheduled events, earliest first. */
  const due: { readonly at: number; readonly happen: () => void }[] = [];
  let moment: number | undefined;
  const now = () => moment ?? clock.mono();

  return {
    now,
    date: () => clock.now() - clock.mono() + now(),
    after(ms, happen) {
      const at = now() + ms;
      due.splice(due.findLastIndex((one) => one.at <= at) + 1, 0, { at, happen });
    },
    catchUp() {
      if (moment !== undefined) return moment;
      const until = clock.mono();
      for (let next = due[0]; next && next.at <= until; next = due[0]) {
        due.shift();
        moment = next.at;
        try {
          next.happen();
        } finally {
          moment = undefined;
        }
      }
      return until;
    },
  };
}
