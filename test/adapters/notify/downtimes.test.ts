import { expect, test, vi } from "vitest";
import { readDowntimeLines } from "#adapters/notify/downtimes.ts";
import { displacedRecord } from "#events";

const back = (workload, from, to, node) => ({ workload, since: from * 1000, endedAt: to * 1000, nodes: [node] });

test("a final message has each workload once, and none that is not back yet", async () => {
  const workloads = {
    a: [back("web", 0, 20, "x"), back("wiki", 0, 5, "x")],
    b: [back("web", 10, 30, "y"), { workload: "wiki", since: 0, why: "pod wiki is still on b" }],
    c: [back("web", 100, 110, "x")],
  };
  vi.spyOn(displacedRecord, "inPicture").mockImplementation(async (_, machine) => ({ workloads: workloads[machine] }));
  const lines = await readDowntimeLines(["a", "b", "c"], 0, { clock: { now: () => 200_000 } }).finally(vi.restoreAllMocks);
  expect(lines).toEqual([expect.stringMatching(/^web was down for 40s, and became Ready on x(,| and) y\.$/)]);
});
