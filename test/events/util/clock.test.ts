import { expect, test } from "vitest";
import { createFakeTime } from "#events/testing/mod.ts";
import { createSharedTimer } from "#events/util/clock.ts";

const rig = () => {
  const clock = createFakeTime().clock();
  return { clock, timer: createSharedTimer(clock, 1000) };
};

test("every listener gets every tick until it leaves", async () => {
  const { clock, timer } = rig();
  const heard = { a: 0, b: 0 };
  const leaveA = timer.join(() => void heard.a++);
  await clock.sleep(500);
  const leaveB = timer.join(() => void heard.b++);
  await clock.sleep(600);
  expect(heard).toEqual({ a: 1, b: 1 });
  leaveA();
  await clock.sleep(1000);
  expect(heard).toEqual({ a: 1, b: 2 });
  leaveB();
  await clock.sleep(5000);
  expect(heard).toEqual({ a: 1, b: 2 });
});

test("a timer that had no listeners restarts with the next listener", async () => {
  const { clock, timer } = rig();
  timer.join(() => undefined)();
  await clock.sleep(900);
  let heard = 0;
  const leave = timer.join(() => void heard++);
  await clock.sleep(900);
  expect(heard).toBe(0);
  await clock.sleep(200);
  expect(heard).toBe(1);
  leave();
});

test("a listener that leaves during a tick does not disturb the others", async () => {
  const { clock, timer } = rig();
  const heard: string[] = [];
  const leaveFirst = timer.join(() => {
    heard.push("first");
    leaveFirst();
  });
  const leave = timer.join(() => void heard.push("second"));
  await clock.sleep(2100);
  expect(heard).toEqual(["first", "second", "second"]);
  leave();
});
