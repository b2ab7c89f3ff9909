import { expect, test } from "vitest";
import { codeOfAct, createRuns, outcomeOfEnd, outcomeOfRun, summaryFromJournal, TerminalError } from "#events";
import { createRig } from "./rig.ts";
import { pressed, toyFunction } from "./toy.ts";

test.each([
  ["returns nothing", async () => undefined, { status: "ok" }],
  [
    "names a code and returns a text",
    async ({ step }) => {
      await step.run("look", () => 1);
      step.endsAs("needless");
      return "in any words: at all";
    },
    { status: "ok", code: "needless", detail: "in any words: at all" },
  ],
  [
    "names a code and throws",
    async ({ step }) => {
      step.endsAs("rolled-back");
      throw new TerminalError("it went back");
    },
    { status: "failed", code: "rolled-back", detail: "it went back" },
  ],
  [
    "names a code and then goes on",
    async ({ step }) => {
      step.endsAs("needless");
      await step.run("work", () => 1);
    },
    { status: "ok" },
  ],
  ["returns a text that once stood for a code", async () => "started anew since", { status: "ok", detail: "started anew since" }],
  [
    "gets no answer",
    async ({ step }) => void (await step.approve("agree", { ask: "May it?", plan: {}, within: "1m" })),
    { status: "denied", code: "unanswered", detail: "agree: the approval request timed out" },
  ],
])("the outcome of a run that %s is in the index, and can be rebuilt from its journal", async (_, handler, outcome) => {
  const rig = createRig();
  const spec = toyFunction(handler);
  const { worker } = await rig.spawn({ functions: [spec] });
  const run = rig.run(spec, await rig.send(pressed, { machine: "box" }));
  await rig.clock.sleep(120_000);

  const summary = await createRuns(rig.store).get(run);
  expect(summary?.outcome).toEqual(outcome);
  expect((await summaryFromJournal(worker.runtime, summary.subject))?.outcome).toEqual(outcome);
});

test.each([
  ["ok", undefined, undefined],
  ["ok", "it is no longer needed, and sleeps on", "needless"],
  ["ok", "started anew since by power-cycle (run 1)", "needless"],
  ["denied", "force-off on gpu-1: refused by nobody: no answer in time", "unanswered"],
  ["denied", "agree: refused by alice: not now", undefined],
  ["failed", "A GPU of gpu-1 is set aside: Xid 79. Replace it", "unknown-gpu"],
  ["failed", "GPU 0000:17:00.0 of gpu-1 is set aside: Xid 79", undefined],
  ["failed", "gpu-1 rolled back: v1.14.0 did not come up", "rolled-back"],
  ["cancelled", "started anew since", undefined],
])("what an earlier release stored has an outcome too: %s, %s", (status, detail, code) => {
  const outcome = { status, code, detail };
  expect(outcomeOfRun({ status: "finished", reason: detail ? `${status}: ${detail}` : status })).toEqual(outcome);
  expect(outcomeOfEnd({ is: "finished", v: 1, status, reason: detail })).toEqual(outcome);
});

test.each([
  ["it runs this version, but this run has not started it from cold", "not-cold"],
  ["it already runs its declared configuration", "needless"],
])("a canary of 0.5.0 that tested nothing has a code: %s", (reason, code) => {
  expect(outcomeOfEnd({ is: "finished", v: 2, status: "ok", reason }).code).toBe(code);
});

test.each([
  ["not needed: the request was withdrawn", "not-needed"],
  ["not needed: the evidence for an early cut no longer holds", "evidence-gone"],
  ["started anew since by power-cycle (run 1)", "restarted"],
  ["nothing was sent: its Node is not cordoned", "not-cordoned"],
  ["nothing was sent: pods have started on it since its drain", "new-pods"],
  ["nothing was sent: a taint would stop pods that nobody has agreed to stop", "evicts-more"],
  ["The BMC of gpu-1 is responding again, so there is nothing to revive", "bmc-responds"],
  ["the snapshot has become too old", "snapshot-old"],
  ["nothing was sent: somebody has restarted or upgraded it meanwhile", "system-changed"],
  ["etcd runs on cp-1, and this run has not started it", "etcd-running"],
  ["etcd has failed to start on cp-1: bad snapshot", "etcd-failed"],
  ["installed next to the running system, and starts at the next boot", "installed"],
  ["it is rebooting; another request has taken over", "taken-over"],
  ["power Off", undefined],
])("an act's outcome from 0.5.0 has a code: %s", (seen, code) => {
  expect(codeOfAct({ is: "outcome", result: "already", seen })).toBe(code);
  expect(codeOfAct({ is: "outcome", result: "not-done", seen })).toBeUndefined();
});

test("an open run has no outcome, whatever its reason says", () => {
  expect(outcomeOfRun({ status: "waiting", reason: "ok: the BMC is asked" })).toBeUndefined();
});
