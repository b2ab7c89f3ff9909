import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

const program = `
  import { setImmediate } from "node:timers/promises";
  import { getHeapSpaceStatistics } from "node:v8";
  import { limitHeap } from "${new URL("../../config/heap.ts", import.meta.url)}";
  limitHeap();
  const kept = [];
  let most = 0;
  for (let turn = 0; turn < 1000; turn += 1) {
    kept[turn % 200] = Array.from({ length: 3000 }, (_, index) => ({ index }));
    most = Math.max(most, getHeapSpaceStatistics().find((space) => space.space_name === "new_space").space_size);
    await setImmediate();
  }
  process.stdout.write(String(most / 2 ** 20));
`;

test("the young generation of a busy process grows, but only to its limit", () => {
  const mib = Number(execFileSync(process.execPath, ["--input-type=module", "--eval", program], { encoding: "utf8" }));
  expect(mib).toBeGreaterThanOrEqual(24);
  expect(mib).toBeLessThanOrEqual(48);
});
