// Test files share their process, and leave some memory behind. With a large heap, garbage collection makes later files many times slower.
import { ForksPoolWorker, type PoolRunnerInitializer } from "vitest/node";

const name = "recycled-forks";
const maxHeapBytes = 700 * 2 ** 20;

class RecycledWorker extends ForksPoolWorker {
  override readonly name = name;
  readonly reportMemory = true;
  #heapBytes = 0;

  override deserialize(data: unknown): unknown {
    const message = super.deserialize(data) as { readonly usedMemory?: number } | undefined;
    this.#heapBytes = message?.usedMemory ?? this.#heapBytes;
    return message;
  }

  canReuse(): boolean {
    return this.#heapBytes < maxHeapBytes;
  }
}

/** Vitest's pool of child processes, but a process is replaced after the file that has taken its heap above the limit. */
export const recycledForks: PoolRunnerInitializer = { name, createPoolWorker: (options) => new RecycledWorker(options) };
