import { PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";

/** The young generation may double while it is smaller than this, so it reaches 32 MiB. V8's own limit is up to 128 MiB. */
const growsBelow = 24 * 2 ** 20;

/** Keeps the heap of this process small. Without this, V8 keeps several times as much memory as is in use. */
export function limitHeap(): void {
  setFlagsFromString("--heap-growing-percent=30");
  // V8 reads `--max-semi-space-size` only when it starts, so the growth is stopped instead. V8 shrinks the young generation of a quiet
  // process. It must then be able to grow again, or a list of machines takes twice as long.
  let factor = 1;
  const apply = () => setFlagsFromString(`--semi-space-growth-factor=${factor}`);
  apply();
  new PerformanceObserver(() => {
    const young = getHeapSpaceStatistics().find((space) => space.space_name === "new_space");
    const wanted = young && young.space_size < growsBelow ? 2 : 1;
    if (wanted === factor) return;
    factor = wanted;
    apply();
  }).observe({ type: "gc" });
}
