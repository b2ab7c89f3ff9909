import { expect, test } from "vitest";
import { checkProbation, isFollowed, nextDisplaced } from "#functions/recovery/rules/displaced.ts";

const minutes = 60_000;
const since = 100 * minutes;
const lost = { workload: "default/Deployment/web", since, pods: [{ uid: "old", name: "old" }], claims: ["data"] };
const pod = (name: string, more = {}) => ({ uid: name, name, node: "w2", createdAt: since + minutes, claims: ["data"], ...more });
const ready = pod("new", { isReady: true, wasReady: true });
const old = (more = {}) => pod("old", { node: "w1", createdAt: 0, ...more });
const volume = (more = {}) => new Map([["data", { name: "pv", isExclusive: true, attachments: [], ...more }]]);

function after(elapsed: number, replicas: object[], more = {}) {
  const seen = { node: "w1", isSafe: true, isMachineBack: false, lostCount: 1, volumes: new Map(), replicas, ...more };
  return nextDisplaced(nextDisplaced(lost, { ...seen, now: since }), { ...seen, now: since + elapsed * minutes });
}

test.each([
  ["a stale Ready of the old pod", 90, [old({ isReady: true })], {}, "waiting"],
  ["the old pod on its returned machine", 1, [old({ isReady: true })], { isMachineBack: true }, "ended"],
  ["a replacement beside the terminating pod", 1, [old({ isDeleting: true }), ready], {}, "ended"],
  ["a Ready sibling and a pending replacement", 10, [pod("sibling", { createdAt: 0, isReady: true }), pod("new")], {}, "stuck"],
  ["a replacement and a pending scale-up", 10, [ready, pod("extra")], {}, "ended"],
  ["one replacement for two lost machines", 10, [ready, pod("extra")], { lostCount: 2 }, "stuck"],
  ["a pod that loads a model", 59, [pod("new", { isRunning: true })], {}, "waiting"],
  ["a pod that never gets Ready", 60, [pod("new", { isRunning: true })], {}, "stuck"],
  ["a crash loop beside a sidecar", 10, [pod("new", { isRunning: true, error: "CrashLoopBackOff" })], {}, "stuck"],
  ["a pod that is not recreated yet", 0.5, [], {}, "waiting"],
  ["a scale-down beside a broken sibling", 1, [pod("sibling", { createdAt: 0 })], { desired: 1 }, "ended"],
  ["a scale to zero", 1, [], { desired: 0 }, "ended"],
  ["a pod that is never created", 10, [], { desired: 1 }, "stuck"],
  ["a StatefulSet that waits for a lower pod", 10, [pod("sibling", { createdAt: 0 })], { desired: 2 }, "stuck"],
  ["a quota that allows one of two replacements", 10, [ready], { lostCount: 2, desired: 2 }, "stuck"],
  ["no pod of a custom resource", 10, [], {}, "stuck"],
  ["an exclusive volume without a fence", 1, [ready], { isSafe: false, volumes: volume() }, "second-writer"],
  ["a shared volume without a fence", 1, [ready], { isSafe: false, volumes: volume({ isExclusive: false }) }, "ended"],
])("%s, after %d minutes", (_, elapsed, replicas, more, expected) => {
  const { endedAt, problem = "waiting" } = after(elapsed, replicas, more);
  expect(endedAt === undefined ? problem : "ended").toBe(expected);
});

test("the downtime ends when the pod became Ready, even if Lightsout sees that later", () => {
  expect(after(30, [{ ...ready, readyAt: since + minutes }]).endedAt).toBe(since + minutes);
});

test("the reason quotes the attachment's error", () => {
  const volumes = volume({ attachments: [{ node: "w2", error: "target unreachable" }] });
  expect(after(10, [pod("new")], { volumes }).why).toBe("pod new is not running on w2; volume pv on w2: target unreachable");
});

/** The state after each reading of a timeline, whose keys are minutes. */
function statesOf(timeline, known = lost) {
  const seen = { node: "w1", isSafe: true, isMachineBack: false, lostCount: 1, volumes: new Map() };
  return Object.entries(timeline).map(([minute, replicas]) => {
    known = (isFollowed(known) ? nextDisplaced : checkProbation)(known, { ...seen, replicas, now: since + minute * minutes });
    return known.endedAt === undefined ? (known.problem ?? "waiting") : "ended";
  });
}

const crashed = pod("new", { error: "CrashLoopBackOff" });
const other = { ...ready, uid: "other", name: "other" };
const evicted = old({ isDeleting: true });

test.each([
  [
    "a crash loop",
    { 1: [ready], 2: [crashed], 3: [ready], 12: [crashed], 13: [ready], 18: [ready] },
    "ended waiting waiting stuck stuck ended",
  ],
  ["a crash loop that is first seen Ready later", { 1: [crashed], 11: [crashed], 12: [ready] }, "waiting stuck stuck"],
  [
    "a crash loop beside another new pod",
    { 1: [ready, other], 2: [crashed, other], 3: [crashed, other], 12: [crashed, other] },
    "ended waiting waiting stuck",
  ],
  [
    "a crash loop without a fence",
    { 1: [evicted, ready], 2: [evicted, crashed], 3: [evicted, crashed], 13: [evicted, crashed] },
    "ended waiting waiting stuck",
  ],
  ["a single crash", { 1: [ready], 2: [crashed], 3: [ready], 8: [ready] }, "ended waiting waiting ended"],
  ["a crash long after the recovery", { 1: [ready], 11: [ready], 12: [crashed] }, "ended ended ended"],
  ["a rollout after the recovery", { 1: [ready], 2: [pod("next")] }, "ended ended"],
  ["the loss of the next machine", { 1: [ready], 2: [{ ...ready, isReady: false }] }, "ended ended"],
  [
    "an unreadable controller that removes its replacement",
    { 1: [pod("new")], 11: [pod("new")], 12: [], 13: [] },
    "waiting stuck waiting ended",
  ],
  ["a deleted custom resource", { 0: [], 10: [], 1440: [], 1441: [] }, "waiting stuck waiting ended"],
])("the states of a workload with %s", (_, timeline, expected) => {
  expect(statesOf(timeline).join(" ")).toBe(expected);
});

test("a step of a workflow needs no replacement", () => {
  expect(statesOf({ 0: [], 1: [] }, { ...lost, mayHaveNoPod: true })).toEqual(["waiting", "ended"]);
});
