import { expect, test } from "vitest";
import { linesOf, type Measurement, rowsOf } from "./figures.ts";
import { hasRunTwice } from "./heartbeats.ts";

const alone: Measurement[] = [
  { side: "kubernetes", failure: "hang", podRuns: 360 },
  { side: "kubernetes", failure: "panic", post: 60, podRuns: 120 },
  { side: "kubernetes", failure: "panic", post: 300, podRuns: 400 },
];

test("each failure is compared with the same failure and POST time without Lightsout", () => {
  const lines = linesOf(
    rowsOf([
      ...alone,
      { side: "lightsout", failure: "hang", post: 60, podDeleted: 80, podRuns: 90 },
      { side: "lightsout", failure: "hang", post: 300, podDeleted: 80, podRuns: 109 },
      { side: "lightsout", failure: "panic", post: 60, podRuns: 120 },
      { side: "lightsout", failure: "panic-cut-early", post: 300, podDeleted: 80, podRuns: 100 },
    ]),
  );
  expect(lines.slice(0, 3)).toEqual([
    "hang, POST 60 s: the pod is deleted after 80 s and runs elsewhere after 90 s; Kubernetes alone 360 s; ratio 0.25, goal of 0.3 met",
    "hang, POST 300 s: the pod is deleted after 80 s and runs elsewhere after 109 s; Kubernetes alone 360 s; ratio 0.3, goal of 0.3 missed",
    "panic, POST 60 s: the pod restarts in place after 120 s; Kubernetes alone 120 s; ratio 1",
  ]);
  expect(JSON.parse(lines.at(-1) ?? "").ratios).toEqual({
    "hang-post-60": 0.25,
    "hang-post-300": 0.3,
    "panic-post-60": 1,
    "panic-cut-early-post-300": 0.25,
  });
});

test("an early eviction has its own goal, also for a panic", () => {
  const ours = { side: "lightsout", post: 300, podRuns: 56 } as const;
  expect(
    linesOf(rowsOf([...alone, { ...ours, failure: "hang-evict-early" }, { ...ours, failure: "panic-evict-early" }])).slice(0, 2),
  ).toEqual([
    "hang-evict-early, POST 300 s: the pod is evicted and runs elsewhere after 56 s; Kubernetes alone 360 s; ratio 0.16, goal of 0.15 missed",
    "panic-evict-early, POST 300 s: the pod is evicted and runs elsewhere after 56 s; Kubernetes alone 400 s; ratio 0.14, goal of 0.15 met",
  ]);
});

test("cases with a volume share one baseline, and the worst round gives the ratio", () => {
  const ours = { side: "lightsout", post: 10 } as const;
  const lines = linesOf(
    rowsOf([
      ...alone,
      { ...ours, failure: "power-loss-volume", podRuns: 58 },
      { ...ours, failure: "hang-volume", podRuns: 90 },
      { ...ours, failure: "power-loss-volume", podRuns: 45 },
    ]),
  );
  expect(lines.slice(0, 2)).toEqual([
    "power-loss-volume, POST 10 s: the pod syncs a write elsewhere after 58 s; Kubernetes alone 360 s; ratio 0.16, goal of 0.15 missed",
    "hang-volume, POST 10 s: the pod syncs a write elsewhere after 90 s; Kubernetes alone 360 s; ratio 0.25, goal of 0.3 met",
  ]);
  expect(JSON.parse(lines.at(-1) ?? "").ratios).toEqual({ "power-loss-volume-post-10": 0.16, "hang-volume-post-10": 0.25 });
});

test("a failure without a baseline gives no ratio", () => {
  expect(() => rowsOf([...alone, { side: "lightsout", failure: "power-loss", post: 60, podRuns: 40 }])).toThrow("not measured");
});

test("a pod has run twice only if the heartbeats of its own containers overlap", () => {
  const first = { app: "db", worker: "w1", lines: [], from: 0, until: 10 };
  const moved = { app: "db", worker: "w2", lines: [], from: 20, until: 90 };
  expect(hasRunTwice([first, { ...first, app: "web", until: 90 }, moved], "db")).toBe(false);
  expect(hasRunTwice([{ ...first, until: 21 }, moved], "db")).toBe(true);
  expect(hasRunTwice([first, moved, { ...first, from: 50, until: 51 }], "db")).toBe(true);
});
