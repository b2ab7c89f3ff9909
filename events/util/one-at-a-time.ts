/** Starts `work` when all earlier work has ended. The caller gets the result or error of its own work, which affects no later call. */
export interface Turns {
  <Result>(work: () => Promise<Result> | Result): Promise<Result>;
  /** Resolves when the work that was queued so far has ended. */
  idle(): Promise<void>;
}

/** Creates a queue that runs one call at a time, in the order of the calls. */
export function oneAtATime(): Turns {
  let last: Promise<void> = Promise.resolve();
  const inTurn = <Result>(work: () => Promise<Result> | Result): Promise<Result> => {
    const turn = Promise.withResolvers<Result>();
    // The queue waits on a separate promise, so an error that the caller ignores is still reported as unhandled.
    last = last.then(work).then(turn.resolve, turn.reject);
    return turn.promise;
  };
  return Object.assign(inTurn, { idle: () => last });
}

/** Creates one such queue for each key. A key without work takes no memory. */
export function oneAtATimeByKey(): <Result>(key: string, work: () => Promise<Result> | Result) => Promise<Result> {
  const queues = new Map<string, { readonly inTurn: Turns; calls: number }>();
  return async (key, work) => {
    const queue = queues.get(key) ?? { inTurn: oneAtATime(), calls: 0 };
    queues.set(key, queue);
    queue.calls += 1;
    try {
      return await queue.inTurn(work);
    } finally {
      queue.calls -= 1;
      if (queue.calls === 0) queues.delete(key);
    }
  };
}
