import { raceAbort } from "#events";

/** A byte stream that remembers the error of its source, so that this error is not reported as a storage failure. */
export interface Source {
  readonly bytes: AsyncIterable<Uint8Array>;
  /** `undefined` while the source has not failed. */
  failure(): { readonly error: unknown } | undefined;
}

/** Passes the bytes on until the source ends or the signal aborts. An abort does not wait for a source that hangs. */
export function follow(from: AsyncIterable<Uint8Array>, signal?: AbortSignal): Source {
  let failure: { readonly error: unknown } | undefined;
  async function* through(): AsyncGenerator<Uint8Array, void> {
    const iterator = from[Symbol.asyncIterator]();
    try {
      for (;;) {
        const next = await (signal ? raceAbort(iterator.next(), signal) : iterator.next()).catch((error: unknown) => {
          failure = { error };
          throw error;
        });
        if (next.done) return;
        yield next.value;
      }
    } finally {
      // Not awaited: `return` waits for a pending `next`, which may never settle.
      iterator.return?.().catch(() => undefined);
    }
  }
  return { bytes: through(), failure: () => failure };
}
