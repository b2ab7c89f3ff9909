import { expect, test } from "vitest";
import { addSign, withReports } from "#functions/gpus/controllers/faults.ts";
import { seriousFaults } from "#functions/shared/rules/gpus/gpu-storms.ts";

const minutes = 60_000;
const gpu = "0000:10:00.0";
const unstarted = (bootId, at) => ({ source: "kernel", kind: "init-failed", text: "RmInitAdapter failed!", gpu, bootId, at });
const low = { source: "count", kind: "missing", text: "the Node offers 0 of 1 GPUs", key: "count/1" };

test.each([
  [true, 1, "complete", [0]],
  [true, 6, "complete", []],
  [true, 6, "low", [0]],
  [false, 1, "complete", []],
])("a card that did not start, again after a boot (%s), has after %d minutes, with a %s count: %j", (again, after, count, openedAt) => {
  const first = { machine: "a", gpus: [{ address: gpu }], faults: [], boot: { id: "one", at: 0, marks: [] } };
  const faulty = withReports(addSign(first, unstarted("one", 0)), { count: [low] }, 0);
  const booted = { ...faulty, boot: { id: "two", at: 10 * minutes, marks: [] } };
  const read = again ? addSign(booted, unstarted("two", 10 * minutes)) : booted;
  const counted = withReports(read, { count: count === "low" ? [{ ...low, key: "count/2" }] : [] }, (10 + after) * minutes);
  expect(seriousFaults(counted).map((fault) => fault.openedAt)).toEqual(openedAt);
});
