import { expect, test } from "vitest";
import { alarmFor } from "#adapters/notify/alarm.ts";
import { answeredAlarm, newMatter } from "#adapters/notify/notification.ts";

test("after an answer, a series of new problems rings once, unless one is urgent or the person answers again", () => {
  let matter = newMatter("matter", 0);
  let now = 0;
  const ringsFor = (machine, severity = "normal") => {
    const before = matter.alarm.count;
    now += 10_000;
    matter = { ...matter, ...alarmFor(matter, [{ id: `down/${machine}`, kind: "down", machines: [machine], severity }], now) };
    return matter.alarm.count > before;
  };
  const answer = () => Object.assign(matter, { alarm: answeredAlarm(matter.alarm) });
  expect(ringsFor("w1")).toBe(true);
  answer();
  expect([ringsFor("w2"), ringsFor("w3"), ringsFor("w4")]).toEqual([true, false, false]);
  answer();
  expect([ringsFor("w5"), ringsFor("w6"), ringsFor("w7", "urgent")]).toEqual([true, false, true]);
});
