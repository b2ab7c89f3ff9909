import { expect, test } from "vitest";
import { defineFunction, defineMachineEvent, fence, powerOn, proveReturned } from "#functions/mod.ts";
import { createFakeTime, createFakeWorld, testRun } from "#functions/testing/mod.ts";

const machine = "gpu-02";
const on = defineMachineEvent("slow");
const acts = ["cordon", "force-off", "taint-out-of-service", "power-on"];
const never = () => new Promise(() => undefined);

/** Runs a handler with the limits of a built-in function. */
async function run(handler, spec = {}) {
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const world = createFakeWorld(clock, { machines: ["gpu-01", machine] });
  const options = { id: "slow", apiVersion: 2, on, acts, uses: ["inventory", "power", "cluster", "os"] };
  const declared = defineFunction(options, (context) => handler({ ...context, clock, box: world.machine(machine) }));
  const how = { data: { machine }, ports: { ...world.ports }, time, replay: false };
  const ended = await testRun({ ...declared, hasBackstop: true, ...spec }, how);
  return { ...ended, box: world.machine(machine), tookMs: ended.journal.at(-1).at - ended.journal[0].at };
}

function actAfter(prepare, answer = async () => "sent") {
  const act = {
    ...{ machine, verb: "force-off", settle: "30s", undo: "nothing", sent: 0 },
    observe: async () => ({ is: act.sent > 0 ? "done" : "not-done", seen: "its state" }),
    async perform(permit) {
      await prepare();
      await permit.gate();
      act.sent += 1;
      return answer();
    },
  };
  return act;
}

test.each([
  [true, "found"],
  [undefined, "timed out"],
])("a probe that is slower than its interval, with backstop %s: %s", async (hasBackstop, result) => {
  const wait = async ({ clock, step }) =>
    (await step.until("wait", () => clock.sleep(60_000).then(() => "found"), { every: "2s", within: "2m" })) ?? "timed out";
  expect((await run(wait, { hasBackstop })).reason).toBe(result);
});

test("a wait does not fail on a reading from before its deadline", async () => {
  const { reason } = await run(({ clock, step }) => {
    const probe = async () => {
      const found = clock.mono() > 20_000 && "found";
      await clock.sleep(60_000);
      return found;
    };
    return step.until("wait", probe, { every: "2s", within: "30s" });
  });
  expect(reason).toBe("found");
});

test.each([
  [true, "ok"],
  [false, "failed"],
])("a wait beyond the run's timeout, with paused %s, ends %s", async (paused, status) => {
  const wait = ({ clock, step }) => step.until("wait", async () => clock.mono() > 600_000, { every: "1m", within: "365d", paused });
  expect((await run(wait, { timeout: "2m" })).status).toBe(status);
});

test("an act's timeout starts at its gate", async () => {
  const { status, tookMs } = await run(({ clock, step }) =>
    step.act(
      "cut",
      actAfter(() => clock.sleep(100_000), never),
    ),
  );
  expect([status, tookMs]).toEqual(["ok", 120_000]);
});

test("a preparation that overruns uses no attempt, and cannot send afterwards", async () => {
  const delays = [240_000, 0];
  const { reason } = await run(async ({ clock, step }) => {
    const act = actAfter(() => clock.sleep(delays.shift()));
    await step.act("cut", act, { attempts: 1 });
    await step.sleep("wait for the first try", "5m");
    return `sent ${act.sent}`;
  });
  expect(reason).toBe("sent 1");
});

test.each([
  ["boot-once", 2],
  ["force-off", 1],
])("%s on a slow device may send %i of its two writes", async (verb, sent) => {
  const act = actAfter(async () => undefined);
  const twice = ({ clock, step }) => {
    const perform = async (permit) => {
      await act.perform(permit);
      await clock.sleep(12_000);
      return act.perform(permit);
    };
    return step.act("write", { ...act, verb, perform });
  };
  await run(twice, { acts: [verb] });
  expect(act.sent).toBe(sent);
});

test("the public fragments recover a machine with a slow BMC in a site's function", async () => {
  const recover = async ({ box, ports, step }) => {
    const { bootID } = await ports.cluster.node(machine);
    box.bmc.answerMs = 35_000;
    box.hang();
    await step.sleep("wait", "1m");
    await fence(machine, step, ports, async () => undefined);
    await step.act("power on", powerOn(machine, ports));
    await proveReturned(machine, step, ports, bootID);
  };
  const { box, lines, status } = await run(recover, { hasBackstop: undefined });
  expect([status, box.did], lines.join("\n")).toMatchObject(["ok", { off: 1, taint: 1, on: 1, untaint: 1 }]);
});
