import { shrink } from "./shrink.ts";
import { type History, type Result, simulate, type Violation } from "./simulation.ts";

// A child process of `npm run simulate`. It simulates the histories that it receives, one at a time.

/** A history to simulate. With `shorten`, it is shrunk to the shortest one that violates the same invariant. */
export interface Asked {
  readonly history: History;
  readonly shorten?: Violation;
}

export interface Answered {
  readonly history: History;
  readonly result: Result;
}

// Stack traces are slow to capture, and nobody reads those of simulated failures.
Error.stackTraceLimit = 0;

process.on("message", async ({ history, shorten }: Asked) => {
  const answered: Answered = shorten ? await shrink(history, shorten) : { history, result: await simulate(history) };
  process.send?.(answered);
});
