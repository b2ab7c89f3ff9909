import { expect, test } from "vitest";
import { nextDisplaced } from "#functions/recovery/rules/displaced.ts";

const minutes = 60_000;
const since = 100 * minutes;
const lost = { workload: "default/Deployment/web", since, pods: [{ uid: "old", name: "old" }], claims: ["data"] };
const pod = (name: string, more = {}) => ({ uid: name, name, node: "w2", createdAt: since + minutes, claims: ["data"], ...more });
const ready = pod("new", { isReady: true });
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
  ["a scale-down beside a broken sibling", 1, [pod("sibling", { createdAt: 0 })], {}, "ended"],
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
