/** The running parts of a lab, such as its servers and temporary folders. */
export interface Parts {
  /** Adds a part that has just started, and returns it. */
  add<Part extends { close(): unknown }>(part: Part): Part;
  /** Adds a cleanup that belongs to no single part. */
  onClose(cleanup: () => unknown): void;
  /** Closes each part once, newest first. A failure is thrown after the other parts are closed. */
  close(): Promise<void>;
}

/** Runs `start`. If it fails, the parts that it has added are closed, because a listening server would keep the process alive. */
export async function startParts<Whole>(start: (parts: Parts) => Promise<Whole>): Promise<Whole> {
  const cleanups: (() => unknown)[] = [];

  async function closeAll(): Promise<unknown[]> {
    const errors: unknown[] = [];
    for (const cleanup of cleanups.splice(0).reverse()) {
      try {
        await cleanup();
      } catch (error) {
        errors.push(error);
      }
    }
    return errors;
  }

  const parts: Parts = {
    add(part) {
      cleanups.push(() => part.close());
      return part;
    },
    onClose: (cleanup) => void cleanups.push(cleanup),
    async close() {
      const errors = await closeAll();
      if (errors.length > 0) throw combined(errors);
    },
  };
  try {
    return await start(parts);
  } catch (error) {
    throw combined([error, ...(await closeAll())]);
  }
}

const combined = (errors: readonly unknown[]): unknown =>
  errors.length === 1 ? errors[0] : new AggregateError(errors, errors.map(String).join("; "));
