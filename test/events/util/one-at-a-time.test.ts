import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { oneAtATime, oneAtATimeByKey } from "#events";

test("calls run in order, and an error reaches only its own caller", async () => {
  const inTurn = oneAtATime();
  const first = Promise.withResolvers();
  const started = [];
  const results = Promise.allSettled([inTurn(() => started.push(1) && first.promise), inTurn(() => started.push(2))]);
  await setImmediate();
  expect(started).toEqual([1]);
  first.reject("failed");
  await inTurn.idle();
  expect(await results).toMatchObject([{ reason: "failed" }, { value: 2 }]);
});

test("each key has its own queue", async () => {
  const inTurn = oneAtATimeByKey();
  const first = Promise.withResolvers();
  const order = [];
  const ofA = [inTurn("a", () => first.promise), inTurn("a", () => order.push("a"))];
  await inTurn("b", () => order.push("b"));
  first.resolve();
  await Promise.all([...ofA, inTurn("b", () => undefined)]);
  expect(order).toEqual(["b", "a"]);
});
