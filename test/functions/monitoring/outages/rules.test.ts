import fc from "fast-check";
import { expect, test } from "vitest";
import { dayMs } from "#events";
import { problemsOfPatterns } from "#functions/monitoring/outages/problems.ts";
import { newVersionsAt, withNode } from "#functions/monitoring/outages/rules/machine-log.ts";
import { countedOutages, findPatterns } from "#functions/monitoring/outages/rules/patterns.ts";
import { measureWithout, mergeSpans, unobservedIn, withWatched } from "#functions/monitoring/outages/rules/spans.ts";
import { logOf, outageOf, versions } from "./history.ts";

const now = 100 * dayMs;
const logs = new Map(["a", "b", "c"].map((name) => [name, logOf(name)]));
const on = (machine: string, daysAgo: number[], more = {}) => daysAgo.map((days) => outageOf(machine, now - days * dayMs, more));
const onTwo = (more: object) => [...on("a", [1, 2, 3], more), ...on("b", [5], more)];
const patternsOf = (outages: ReturnType<typeof on>) =>
  findPatterns(countedOutages(outages, logs, now), logs, new Map([["ml/Job/everywhere", 50]]));
const evidence = { source: "bmc", line: "nv_secret", signature: "nv_secret" };
const upgraded = { newVersions: ["os"], versions: { ...versions, os: "Talos (v1.14.0)" } };

test.each([
  ["three outages in 30 days", on("a", [1, 9, 29]), ["a"]],
  ["an outage that is too old", on("a", [1, 9, 31]), []],
  ["planned outages", onTwo({ planned: true }), []],
  ["storms", onTwo({ inStorm: true }), []],
  ["power failures", onTwo({ cause: "power-failure" }), []],
  ["machines that fail at the same moment, once", ["a", "b", "c"].flatMap((name) => on(name, [1])), []],
  ["one shared outage after an upgrade", ["a", "b"].flatMap((name) => on(name, [1], upgraded)), []],
  ["one shared outage of a workload", ["a", "b"].flatMap((name) => on(name, [1], { suspects: ["ml/Job/x"], evidence })), []],
  ["a workload that crashes two machines twice", ["a", "b"].flatMap((name) => on(name, [1, 2], { suspects: ["ml/Job/x"] })), ["ml/Job/x"]],
  ["a shared signature", onTwo({ evidence }), ["nv_secret"]],
  ["a shared signature in a storm", onTwo({ evidence, inStorm: true }), ["nv_secret"]],
  ["a shared GPU workload", onTwo({ suspects: ["ml/ReplicaSet/llm-7d9c5b6f4x"], evidence }), ["ml/Deployment/llm"]],
  ["a harmless workload", onTwo({ workloads: ["web/Job/site"] }), ["a"]],
  ["a workload that runs well elsewhere", onTwo({ suspects: ["ml/Job/everywhere"] }), ["a"]],
  ["a workload on failed drives", onTwo({ suspects: ["ml/Job/x"], cause: "drive-failed" }), ["a"]],
  ["a new version", onTwo(upgraded), ["Talos (v1.14.0)"]],
  ["a machine that also failed before its upgrade", [...onTwo(upgraded), ...on("a", [20])], ["a"]],
])("patterns: %s", (_, outages, subjects) => {
  const patterns = patternsOf(outages);
  expect(patterns.map(({ subject }) => subject)).toEqual(subjects);
  expect(JSON.stringify(problemsOfPatterns(patterns, now))).not.toContain("nv_secret");
});

test.each([
  ["three machines", { a: [1, 2, 3], b: [1, 2, 3], c: [1, 2, 3] }, {}, "a, b, c went down together 3 times"],
  ["two machines", { a: [1, 2, 3], b: [1, 2, 3] }, {}, "a, b went down together 3 times"],
  ["mass failures", { a: [1, 2], b: [1, 2], c: [1, 2] }, { inStorm: true }, "a, b, c went down together 2 times"],
  ["a bystander", { a: [1, 2], b: [1, 2], c: [2] }, {}, "a, b went down together 2 times"],
])("machines that keep failing together are one problem: %s", (_, days, more, what) => {
  const patterns = patternsOf(Object.entries(days).flatMap(([name, daysAgo]) => on(name, daysAgo, more)));
  expect(problemsOfPatterns(patterns, now)).toMatchObject([{ kind: "shared-outages", what: `${what} in 30 days` }]);
});

test("a shared cause leaves the attention list after a week without an outage", () => {
  const patterns = patternsOf(onTwo({ evidence }));
  expect([5, 7].map((days) => problemsOfPatterns(patterns, now + days * dayMs).length)).toEqual([1, 0]);
});

test("a version is new for a week after the upgrade", () => {
  const log = withNode(logOf("a"), { bootID: "b", osImage: "Talos (v1.14.0)", kubeletVersion: versions.kubelet }, now);
  expect([6, 8].map((days) => newVersionsAt(log, now + days * dayMs))).toEqual([["os"], []]);
});

test("a clock that jumps forward and back keeps the history", () => {
  const known = { since: now - 1000, until: now, gaps: [[now - 900, now - 800]] } as const;
  const later = now + 400 * dayMs;
  const ahead = withWatched(withWatched(known, [later, later]), [later, later + 10]);
  expect(unobservedIn([now - 1000, now], withWatched(ahead, [now + 50, now + 50]), now + 50)).toEqual(known.gaps);
});

test("observed time equals a count of the moments outside the gaps", () => {
  const span = fc.tuple(fc.nat(60), fc.nat(60));
  fc.assert(
    fc.property(fc.array(span), span, (gaps, [from, to]) => {
      const moments = Array.from({ length: to - from }, (_, index) => from + index);
      return measureWithout(mergeSpans(gaps))([from, to]) === moments.filter((at) => !gaps.some(([a, b]) => a <= at && at < b)).length;
    }),
  );
});
