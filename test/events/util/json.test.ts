import fc from "fast-check";
import { expect, test } from "vitest";
import { canonical, isSameJson, type Json } from "#events";
import { written } from "#events/store/memory-kv.ts";

/** Few keys and values, so that two values are often the same or nearly so. */
const small = fc.anything({
  key: fc.constantFrom("a", "b"),
  values: [fc.constantFrom(1, -0, Number.NaN, "1", null, undefined)],
  maxDepth: 2,
  maxKeys: 2,
});

test("two values are the same exactly if their canonical texts are", () => {
  fc.assert(
    fc.property(small, small, (one, other) => isSameJson(one, other) === (canonical(one) === canonical(other))),
    { numRuns: 5000 },
  );
});

test("the store in memory keeps a frozen copy of what JSON would keep", () => {
  fc.assert(
    fc.property(small, (part) => {
      const value = { part } as Json;
      expect(written(value)).toStrictEqual(JSON.parse(JSON.stringify(value)));
      expect([written(value), value].map(Object.isFrozen)).toEqual([true, false]);
    }),
  );
});

test("the store in memory treats dates, gaps, odd keys and circles as JSON does", () => {
  for (const value of [{ at: new Date(0) }, Array(2), JSON.parse('{"__proto__":{"a":1}}'), { toJSON: () => 1 }, { list: [{}] }]) {
    expect(JSON.stringify(written(value))).toBe(JSON.stringify(value));
  }
  expect(Object.isFrozen((written({ list: [{}] }) as { list: Json[] }).list[0])).toBe(true);
  const circle: Json[] = [];
  circle.push(circle);
  expect(() => written(circle)).toThrow(/circular/);
});
