import { expect, test } from "vitest";
import { defineTimers, handOverTimers } from "#events";

const timers = defineTimers(() => new Map<string, number>());
const instance = () => ({ picture: {} });

test("a new instance gets the latest timers at their first use, and never changes those of the old one", () => {
  const [old, next] = [instance(), instance()];
  timers(old).set("a", 1);
  handOverTimers(old, next);
  timers(old).set("b", 2);
  timers(next).delete("a");
  expect([[...timers(old).keys()], [...timers(next).keys()], timers(instance()).size]).toEqual([["a", "b"], ["b"], 0]);
});

test("timers pass through an instance that never used them", () => {
  const [first, second, third] = [instance(), instance(), instance()];
  timers(first).set("a", 1);
  handOverTimers(first, second);
  handOverTimers(second, third);
  expect(timers(third).get("a")).toBe(1);
});
