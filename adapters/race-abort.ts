/** Stops waiting for `work` when the signal aborts. For work that takes no signal, or that others wait for too. */
export async function raceAbort<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  // Nobody may wait for `work` any more when it fails, and an unhandled rejection would end the process.
  work.catch(() => undefined);
  signal.throwIfAborted();
  let abort: () => void = () => undefined;
  const aborted = new Promise<never>((_, reject) => {
    abort = () => reject(signal.reason);
    signal.addEventListener("abort", abort, { once: true });
  });
  try {
    return await Promise.race([work, aborted]);
  } finally {
    signal.removeEventListener("abort", abort);
  }
}
