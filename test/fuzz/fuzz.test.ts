import { expect, test } from "vitest";
import { fuzzAmt } from "./amt.ts";
import { createApiFuzz } from "./api.ts";
import { createConfigFuzz } from "./config.ts";
import { fuzzConsole } from "./console.ts";
import { growth } from "./growth.ts";
import { fuzzIpmi } from "./ipmi.ts";
import { createDice } from "./mutate.ts";
import { fuzzTime, type Reader, readers } from "./readers.ts";
import { fuzzRedfish } from "./redfish.ts";

/** A short round of what `npm run fuzz` does a million times. */
const rounds = 10_000;

test.each([
  ["IPMI datagrams", fuzzIpmi],
  ["Redfish bodies", fuzzRedfish],
])("mutated %s cause no crash", (_, one) => {
  const dice = createDice(42);
  for (let round = 0; round < rounds; round += 1) one(dice);
});

test("mutated answers of AMT cause no crash, no endless reading, and no false off", async () => {
  const dice = createDice(42);
  for (let round = 0; round < 600; round += 1) await fuzzAmt(dice);
});

test("mutated consoles cause no crash, and can only draw on a terminal", async () => {
  const dice = createDice(42);
  for (let round = 0; round < 1000; round += 1) await fuzzConsole(dice);
});

test("requests generated from the OpenAPI document get documented answers, and change nothing unless the answer is 202", async () => {
  const fuzz = await createApiFuzz();
  const dice = createDice(42);
  for (let round = 0; round < 1000; round += 1) await fuzz.one(dice);
  await fuzz.close();
});

test("hostile configurations load, or are refused with line numbers and without secrets", () => {
  const fuzz = createConfigFuzz();
  const dice = createDice(42);
  for (let round = 0; round < 150; round += 1) fuzz.one(dice);
  fuzz.close();
});

test.each(readers.map((reader) => [reader.name, reader] as const))(
  "the time of %s grows at most linearly with its input",
  async (_, reader) => {
    const dice = createDice(42);
    for (let round = 0; round < 3; round += 1) await fuzzTime(dice, reader);
  },
);

test.each([
  ["the square of its input", /(\d+)\/?$/, "7"],
  ["more than any power of its input", /^(a+)+$/, "a"],
])("finds an expression whose time grows with %s", async (_, pattern, unit) => {
  const recipe = { name: "a run", make: (size: number) => `${unit.repeat(size)}x` };
  const grown = await growth((hostile) => pattern.exec(String(hostile)), recipe);
  expect(grown?.ms).toBeGreaterThan((grown?.inPiecesMs ?? Number.NaN) * 4);
});

/** A parser that takes `msFor(length)` on its own meter, so that the host's speed does not matter. */
function metered(msFor: (length: number) => number) {
  let spentMs = 0;
  const read = (hostile: unknown) => {
    spentMs += msFor(String(hostile).length);
  };
  return { read, meter: () => spentMs };
}

test("reports a slow parser with its input", async () => {
  const { meter, read } = metered((length) => length ** 2 / 1e6);
  const slow: Reader = { name: "a log id", lists: false, prepare: () => read };
  const told = /^a log id takes too long for .* again and again, .*: .* ms for \d+, and .* ms for as much in pieces$/;
  await expect(fuzzTime(createDice(42), slow, meter)).rejects.toThrow(told);
});

test.each([
  ["does not hide a quadratic parser", 2, true],
  ["does not make a linear parser look quadratic", 1, false],
])("a busy moment of the host %s", async (_, power, isFound) => {
  let readings = 0;
  const { meter, read } = metered((length) => {
    readings += 1;
    return (length / 1000) ** power + (readings === 10 || readings === 11 ? 500 : 0);
  });
  const grown = await growth(read, { name: "a run", make: (size) => "a".repeat(size) }, meter);
  expect(grown !== undefined).toBe(isFound);
});

test("the same seed gives the same mutations", () => {
  const [a, b] = [createDice(7), createDice(7)];
  const numbers = Array.from({ length: 50 }, () => a(1000));
  expect(numbers).toEqual(Array.from({ length: 50 }, () => b(1000)));
  expect(new Set(numbers).size).toBeGreaterThan(40);
});
