import { expect, test } from "vitest";
import { type Act, type Clock, DeviceError, type Guard, RefusedError } from "#events";
import { crashEverywhere, createFakeTime, testRun } from "#events/testing/mod.ts";
import { type Box, createBox, cycle, toyFunction, turn } from "./toy.ts";

const about = { target: "box", operation: "press", effect: "none" } as const;
const busy = (details = {}) => new DeviceError("LO_BMC_BUSY", about, "busy", details);

/** A box that answers the requests of its first `forMs` with an error. `refused` has their times. */
function refusingBox(clock: Parameters<typeof createBox>[0] & Clock, forMs: number, error: () => Error = busy) {
  const box = createBox(clock);
  const refused: number[] = [];
  const press: Box["port"]["press"] = async (permit) => {
    if (clock.mono() - (refused[0] ?? clock.mono()) >= forMs) return box.port.press(permit);
    await permit.gate();
    refused.push(clock.mono());
    throw error();
  };
  return { box, refused, port: { ...box.port, press } };
}

async function switchOff(forMs: number, options: { error?: () => Error; act?: Partial<Act>; guards?: Guard[]; attempts?: number } = {}) {
  const time = createFakeTime();
  const { box, port, refused } = refusingBox(time.clock(), forMs, options.error);
  const off = toyFunction(async ({ step }) => {
    await step.act("off", turn(port, "off", { settle: "90s", ...options.act }), { attempts: options.attempts ?? 1 });
  });
  const run = await testRun(off, { data: { machine: "box" }, ports: { box: port }, time, guards: options.guards ?? [] });
  const pauses = refused.slice(1).map((at, index) => at - (refused[index] ?? 0));
  return { box, run, refused, pauses, lastedMs: (refused.at(-1) ?? 0) - (refused[0] ?? 0) };
}

test.each([
  ["a busy BMC", busy],
  ["a driver's temporary refusal", () => new DeviceError("LO_TALOS_REFUSED", about, "not yet", { isTemporary: true })],
  ["one that the act has wrapped", () => new RefusedError("rejected", { cause: busy() })],
])("%s uses up no attempt within the settle time, and is asked again with pauses", async (_, error) => {
  const { box, pauses, run } = await switchOff(89_000, { error });
  expect([run.status, box.writes.length]).toEqual(["ok", 1]);
  expect(Math.min(...pauses)).toBeGreaterThanOrEqual(5000);
});

test("a refusal that lasts counts as one attempt for each settle time, and then parks the run", async () => {
  const { lastedMs, refused, run } = await switchOff(Number.POSITIVE_INFINITY, { attempts: 2 });
  expect([run.status, run.reason]).toEqual(["parked", expect.stringContaining("had no effect after 2 attempts")]);
  expect(lastedMs).toBeGreaterThanOrEqual(180_000);
  expect(refused.length).toBeLessThan(40);
});

test("a wrapped refusal that lasts ends the run as refused, also after a long settle time", async () => {
  const error = () => new RefusedError("rejected", { cause: busy() });
  const { lastedMs, run } = await switchOff(Number.POSITIVE_INFINITY, { error, act: { settle: "20m" } });
  expect(run.status).toBe("refused");
  expect(lastedMs).toBeGreaterThanOrEqual(20 * 60_000);
});

test("the pause is as long as the device asks for", async () => {
  const { pauses } = await switchOff(70_000, { error: () => busy({ retryAfterMs: 30_000 }) });
  expect(Math.min(...pauses)).toBeGreaterThanOrEqual(30_000);
});

test.each([
  ["a wrong password", () => new DeviceError("LO_BMC_AUTH", about, "no")],
  ["a lasting refusal", () => new DeviceError("LO_BMC_REFUSED", about, "no")],
  ["a busy answer with an unknown effect", () => new DeviceError("LO_BMC_BUSY", { ...about, effect: "unknown" }, "503")],
])("%s is not repeated", async (_, error) => {
  const { refused, run } = await switchOff(Number.POSITIVE_INFINITY, { error });
  expect([run.status, refused.length]).toEqual(["parked", 1]);
});

test("each repetition asks the guards as a first action does, and stops at their refusal", async () => {
  let checks = 0;
  const check: Guard["check"] = async ({ first }) =>
    first && ++checks > 3 ? { says: "refuse", reason: "no" } : { says: "allow", reason: "" };
  const { box, refused, run } = await switchOff(60_000, { guards: [{ name: "toy", check }] });
  expect([run.status, refused.length, box.writes]).toEqual(["refused", 3, []]);
});

test("if somebody else switches the machine during the refusals, the run does not take that for its own act", async () => {
  let looks = 0;
  const before: Act["observe"] = async () => (++looks > 2 ? { is: "done", seen: "off" } : { is: "not-done", seen: "on" });
  const { run } = await switchOff(60_000, { act: { before } });
  expect(run.lines.at(-2)).toBe('outcome "off" already: off');
});

test("a device that is out of reach for a while is still powered on", async () => {
  const time = createFakeTime();
  const box = createBox(time.clock(), { unreachable: 3 });
  box.state = "off";
  const on = toyFunction(async ({ step }) => void (await step.act("on", turn(box.port, "on"))));
  expect((await testRun(on, { data: { machine: "box" }, ports: { box: box.port }, time })).status).toBe("ok");
});

test("at most once, with a crash at every point of the refusals", async () => {
  const scenario = {
    world: (clock: Parameters<typeof createBox>[0]) => refusingBox(clock, 14_000),
    ports: ({ port }: ReturnType<typeof refusingBox>) => ({ box: port }),
    data: { machine: "box" },
  };
  const histories = await crashEverywhere(cycle, scenario, ({ status, world: { box } }) => {
    expect([status, box.writes.map(({ verb }) => verb)]).toEqual(["ok", ["force-off", "power-on"]]);
  });
  expect(histories.length).toBeGreaterThan(20);
});
