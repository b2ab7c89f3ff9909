import { expect, test } from "vitest";
import { parseConfig } from "#config/load.ts";

const timesOf = (keys) =>
  parseConfig(`{ site: test, ${keys} machines: [{ name: a }, { name: b, pool: own }] }`, {
    file: "lightsout.yaml",
    folder: "/nonexistent",
    env: {},
  }).machines.map(({ evictAfter }) => evictAfter);

test.each([
  ["", [undefined, undefined]],
  ["evictAfter: 30s,", ["30s", "30s"]],
  ["evictAfter: 30s, pools: { own: { evictAfter: never } },", ["30s", undefined]],
  ["pools: { own: { evictAfter: 1m } },", [undefined, "1m"]],
])("with { %s } the machines are evicted after %j", (keys, times) => {
  expect(timesOf(keys)).toEqual(times);
});

test.each(["30", "10m", "off", "false", "0s"])("evictAfter: %s is refused with its value, and the advice names never", (value) => {
  expect(() => timesOf(`evictAfter: ${value},`)).toThrow(new RegExp(`evictAfter: .*${value}.*write never`, "s"));
});
