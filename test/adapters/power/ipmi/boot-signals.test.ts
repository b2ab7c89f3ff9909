import { expect, test } from "vitest";
import { getSelRoom, isBootRecord } from "#adapters/power/ipmi/commands/sel.ts";
import { rigsPerTest } from "./rig.ts";

const makeRig = rigsPerTest();

test("the signal moves with each boot record, and with no other", async () => {
  const { host, power } = await makeRig();
  const read = async () => (await power.bootSignals?.({ withLog: true }))?.values.log;
  host.press("on", "bmc");
  const values = [await read()];
  for (const action of ["reset", "reset", "force-off"] as const) {
    host.press(action, "bmc");
    await expect.poll(() => host.power()).toBe(action === "force-off" ? "off" : "on");
    values.push(await read());
  }
  expect(values.map((value) => values.indexOf(value))).toEqual([0, 1, 2, 2]);
});

test.each([
  ["a warm reset", 0x1d, 0x6f, 2, true],
  ["the firmware's boot event", 0x12, 0x6f, 1, true],
  ["a reset that the operating system logs", 0x1d, 0x6f, 6, false],
  ["a deassertion", 0x1d, 0xef, 2, false],
  ["a kernel panic", 0x20, 0x6f, 1, false],
])("whether %s is a boot record", (_, type, event, offset, expected) => {
  const bytes = Buffer.from([1, 0, 2, 0, 0, 0, 0, 0x20, 0, 4, type, 1, event, offset, 0xff, 0xff]);
  expect(isBootRecord({ id: 1, next: 2, bytes })).toBe(expected);
});

test("a log with room for one record counts as full", () => {
  expect(getSelRoom.parse(Buffer.from([0x51, 0, 2, 16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2]))).toEqual({ hasRoom: false });
});
