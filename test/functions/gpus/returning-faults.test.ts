import { expect, test } from "vitest";
import { aside, cycledOnce, job, machine, minute, serves, start } from "./rig.ts";

async function repairedOnce(options = {}, failure = {}) {
  const site = await start(options);
  await site.fail(failure);
  expect(await site.end(site.nth())).toMatch(/^ok: repaired/);
  return site;
}

test.each([48, 119])("Xid %i soon after a reboot for Xid 48 gets a power cycle", async (xid) => {
  const { end, fail, nth, restarts, state } = await repairedOnce({}, { xid: 48, curedBy: "reboot" });
  await fail({ xid, curedBy: "reboot" });
  await end(nth(2));
  expect([restarts(), state()]).toEqual([{ ...cycledOnce, reboot: 1 }, serves]);
});

test.each([
  [23, 0, 1, /out of service: Xid 79 .*, less than a day after its repair by a power cycle/],
  [25, 0, 2, /^ok: repaired/],
  [0, 1, 2, /^ok: repaired/],
])("%i hours after a power cycle for GPU 0, GPU %i fails: %i power cycles in all", async (hours, gpu, cycles, reason) => {
  const { clock, end, fail, nth, restarts } = await repairedOnce();
  clock.set(hours * 60 * minute);
  await fail({ gpu });
  expect([await end(nth(2)), restarts().off]).toEqual([expect.stringMatching(reason), cycles]);
});

test.each([
  [true, "cold-cycle", 2, serves],
  [true, "never", 2, aside],
  [false, "cold-cycle", 1, aside],
] as const)("a higher `lemon` asks before the drain: approved is %s, cured by %s", async (yes, curedBy, cycles, ends) => {
  const { box, end, fail, nth, restarts, rig, state } = await repairedOnce({ lemon: "5/30d", wait: "1m" });
  box.pods = [job, { ...job, name: "crashed", notReady: true }];
  await fail({ curedBy });
  await rig.pass(3);
  expect(await rig.summary(await nth(2))).toMatchObject({ status: "asking", reason: expect.stringContaining("restart it again?") });
  expect(box.pods).toEqual([job]);
  await rig.answer(await nth(2), yes);
  await end(nth(2));
  expect([restarts().off, state(), box.pods]).toEqual([cycles, ends, yes ? [] : [job]]);
});

test("that request is withdrawn when somebody restarts the machine", async () => {
  const { at, box, end, fail, nth, restarts } = await repairedOnce({ lemon: "5/30d" });
  await fail({ curedBy: "reboot" });
  await at(await nth(2), "restart it for the same fault");
  box.goDown("firmware");
  expect([await end(nth(2)), restarts()]).toEqual([expect.stringMatching(/^ok: repaired/), cycledOnce]);
});

test("an operator's own request repeats the restart without a question", async () => {
  const { at, end, fail, nth, restarts, rig } = await repairedOnce({ lemon: "5/30d" });
  await fail();
  await at(await nth(2), "restart it for the same fault");
  expect([await end(rig.say("gpu-repair-requested", { machine })), restarts().off]).toEqual([expect.stringMatching(/^ok: repaired/), 2]);
});
