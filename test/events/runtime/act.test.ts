import { expect, test } from "vitest";
import { type Act, DeviceError } from "#events";
import { crashEverywhere, createFakeTime, testRun } from "#events/testing/mod.ts";
import { type BoxFaults, createBox, cycle, toyFunction, turn } from "./toy.ts";

const world = (faults: BoxFaults = {}) => {
  const time = createFakeTime();
  const box = createBox(time.clock(), faults);
  return { time, box, ports: { box: box.port } };
};

test("promise 9: an act is journaled before it is performed and once its effect is seen", async () => {
  const { time, box, ports } = world();
  const run = await testRun(cycle, { data: { machine: "box" }, ports, time });
  expect(run.lines).toMatchInlineSnapshot(`
    [
      "started toy for box",
      "intent "off" force-off #1",
      "outcome "off" done: off",
      "intent "on" power-on #1",
      "outcome "on" done: on",
      "finished ok",
    ]
  `);
  expect(box.did).toEqual({ on: 1, off: 1 });
});

test("promise 4: the machine's state decides, not the event: nothing is sent if the state is already reached", async () => {
  const { time, box, ports } = world();
  box.state = "off";
  const off = toyFunction(async ({ step, ports: { box: port } }) => {
    await step.act("off", turn(port, "off"));
  });
  const run = await testRun(off, { data: { machine: "box" }, ports, time });
  expect(run.status).toBe("ok");
  expect(box.writes).toEqual([]);
});

test.each([
  ["before it", { before: async () => ({ is: "done", code: "not-needed", seen: "in any words" }) }, "not-needed"],
  [
    "after it",
    { before: async () => ({ is: "not-done", seen: "on" }), observe: async () => ({ is: "done", code: "installed", seen: "" }) },
    "installed",
  ],
  [
    "in the words of an older journal",
    { before: async () => ({ is: "done", seen: "started anew since by node-lost (run 1)" }) },
    "restarted",
  ],
])("an act returns the code that was observed %s, also after a crash", async (_, looks, code) => {
  const spec = toyFunction(async ({ step, ports: { box } }) => {
    const outcome = await step.act("off", turn(box, "off", looks));
    await step.sleep("rest", "1s");
    return outcome.code;
  });
  const histories = await crashEverywhere(spec, scenario({}), ({ reason }) => expect(reason).toBe(code));
  expect(histories.length).toBeGreaterThan(3);
});

test("an act that has become needless after an attempt without effect is not recorded as done", async () => {
  const { time, ports } = world();
  const off = toyFunction(async ({ step, ports: { box } }) => {
    let isNeedless = false;
    const act = turn(box, "off");
    const before: Act["observe"] = async (signal) => (isNeedless ? { is: "done", seen: "not wanted", isNeedless } : act.observe(signal));
    const perform: Act["perform"] = async (permit) => {
      await permit.gate();
      isNeedless = true;
      throw new DeviceError("LO_BMC_REFUSED", { target: "box", operation: "off", effect: "none" }, "busy");
    };
    await step.act("off", { ...act, before, perform });
  });
  const run = await testRun(off, { data: { machine: "box" }, ports, time });
  expect(run.lines.slice(-3, -1)).toEqual([expect.stringContaining("not-done"), 'outcome "off" already: not wanted']);
});

test("promise 13: an act whose answer was lost is never repeated: the machine's state decides", async () => {
  const { time, box, ports } = world({ losesAnswers: true });
  const run = await testRun(cycle, { data: { machine: "box" }, ports, time });
  expect(run.status).toBe("ok");
  expect(box.did).toEqual({ on: 1, off: 1 });
});

test("promise 12: a request that changed nothing is retried only after a full settle time", async () => {
  const { time, box, ports } = world({ ignores: 1 });
  const run = await testRun(cycle, { data: { machine: "box" }, ports, time });
  expect(run.status).toBe("ok");
  const [first, second] = box.writes;
  expect((second?.at ?? 0) - (first?.at ?? 0)).toBeGreaterThanOrEqual(15_000);
});

test("promise 9 and 12: a device that ignores every attempt parks the run, with its undo commands", async () => {
  const { time, box, ports } = world({ ignores: 99 });
  const run = await testRun(cycle, { data: { machine: "box" }, ports, time });
  expect(run.status).toBe("parked");
  expect(run.reason).toContain("had no effect after 2 attempts");
  expect(box.writes).toHaveLength(2);
});

test("promise 12: a device that stops answering after the request parks the run, because the outcome is unknown", async () => {
  let silent = false;
  const time = createFakeTime();
  const clock = time.clock();
  const box = createBox(clock, { silent: () => silent });
  const port = {
    ...box.port,
    press: async (permit: Parameters<typeof box.port.press>[0]) => {
      const answer = await box.port.press(permit);
      silent = true;
      return answer;
    },
  };
  const run = await testRun(cycle, { data: { machine: "box" }, ports: { box: port }, time });
  expect(run.status).toBe("parked");
  expect(run.reason).toContain("it is unknown whether");
  expect(box.writes).toHaveLength(1);
});

test("promise 13: only an error that proves that nothing was sent is retried at once", async () => {
  const { time, box, ports } = world({ unreachable: 1 });
  const run = await testRun(cycle, { data: { machine: "box" }, ports, time });
  expect(run.status).toBe("ok");
  expect(box.did).toEqual({ on: 1, off: 1 });
  const [first, second] = run.journal.filter((entry) => entry.is === "intent");
  expect((second?.at ?? 0) - (first?.at ?? 0)).toBeLessThan(5000);
});

const scenario = (faults: BoxFaults) => ({
  world: (clock: Parameters<typeof createBox>[0]) => createBox(clock, faults),
  ports: (box: ReturnType<typeof createBox>) => ({ box: box.port }),
  data: { machine: "box" },
});

for (const [name, faults] of Object.entries({ honest: {}, slow: { latencyMs: 8000 }, "losing answers": { losesAnswers: true } })) {
  for (const how of ["crash", "stop"] as const) {
    for (const skewMs of [0, -180_000, 180_000]) {
      test(`at most once, worker hit at every point: ${name} device, ${how}, clocks ${skewMs / 1000} s apart`, async () => {
        const histories = await crashEverywhere(
          cycle,
          scenario(faults),
          ({ world: box, status }) => {
            expect(status).toBe("ok");
            expect(box.did).toEqual({ on: 1, off: 1 });
            expect(box.writes.map((write) => write.verb)).toEqual(["force-off", "power-on"]);
          },
          { how, skewMs },
        );
        expect(histories.length).toBeGreaterThan(20);
      });
    }
  }
}
