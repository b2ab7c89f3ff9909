import { describe, expect, test } from "vitest";
import {
  answerOrReason,
  DeviceError,
  ifAnswered,
  ignoreDeviceFailure,
  LightsoutError,
  onDeviceFailure,
  RunLostError,
  UnsupportedError,
} from "#events";

const failing = (error) => () => {
  throw error;
};
const deviceFailures = [
  new DeviceError("LO_BMC_TIMEOUT", { target: "w1", operation: "read", effect: "none" }, "no answer"),
  new UnsupportedError("w1", "console", "it has no BMC"),
  new DOMException("no answer in 5s", "TimeoutError"),
];
const others = [new TypeError("x is not a function"), new Error("a bug"), new LightsoutError("LO_STORE", "full"), new RunLostError("r")];

test.each(deviceFailures)("a device's failure becomes a value: $message", async (error) => {
  expect(await ifAnswered(failing(error))).toBeUndefined();
  expect(await answerOrReason(failing(error))).toBe(error.message);
  expect([ignoreDeviceFailure(error), onDeviceFailure(null)(error)]).toEqual([undefined, null]);
});

describe.each(others)("$name: $message", (error) => {
  test("is thrown again, also after an abort", async () => {
    await expect(ifAnswered(failing(error), AbortSignal.abort("done"))).rejects.toBe(error);
    await expect(answerOrReason(failing(error))).rejects.toBe(error);
    expect(() => ignoreDeviceFailure(error)).toThrow(error);
    expect(() => onDeviceFailure(null)(error)).toThrow(error);
  });
});

test("an answer is returned, and the reason of the reading's own signal is a missing answer", async () => {
  expect([await ifAnswered(async () => 0), await answerOrReason(async () => null)]).toEqual([0, null]);
  expect(await ifAnswered(failing("done"), AbortSignal.abort("done"))).toBeUndefined();
});
