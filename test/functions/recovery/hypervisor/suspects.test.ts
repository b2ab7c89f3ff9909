import { expect, test } from "vitest";
import { hostThatFailedAt, suspectsOf } from "#functions/recovery/rules/suspects.ts";

const minutes = 60_000;
const at = (minute: number): string => new Date(minute * minutes).toISOString();

test.each([
  [undefined, undefined, 1],
  ["pve1", undefined, 0],
  [undefined, "pve2", 0],
  ["pve1", "pve1", 0],
  ["pve1", "pve2", 1],
])("two losses with the failed hosts %s and %s have %d suspects", (first, second, count) => {
  const workloads = ["default/Deployment/web"];
  const earlier = { machine: "a", workloads, failedAt: 0, leftBy: minutes, failedHost: first };
  expect(suspectsOf({ machine: "b", workloads, failedAt: 2 * minutes, failedHost: second }, [earlier])).toHaveLength(count);
});

test("a host explains only the losses during its silence", () => {
  const seen = { hostOutage: { id: "pve1", since: at(10), endedAt: at(20) }, host: { id: "pve2" }, silent: { since: at(40) } };
  expect([5, 9, 21, 39].map((minute) => hostThatFailedAt(minute * minutes, seen))).toEqual([undefined, "pve1", undefined, "pve2"]);
});
