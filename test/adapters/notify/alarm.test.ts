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

test("the offer of a cold start rings once, even just after another urgent alarm", () => {
  const cluster = { id: "cluster", kind: "cluster", machines: ["a"], severity: "urgent" };
  const blackout = { ...cluster, id: "blackout", kind: "blackout", actions: [{ verb: "cold-start" }] };
  let matter = { ...newMatter("matter", 0), severity: "urgent" };
  const counts = [cluster, blackout, { ...blackout, machines: ["a", "b"] }].map((item, index) => {
    matter = { ...matter, ...alarmFor(matter, [item], index * 10_000) };
    return matter.alarm.count;
  });
  expect(counts).toEqual([1, 2, 2]);
});
