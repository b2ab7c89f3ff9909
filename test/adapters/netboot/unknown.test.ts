import { expect, test, vi } from "vitest";
import { createUnknownMachines } from "#adapters/netboot/mod.ts";
import { createMemoryStore, systemClock } from "#events";

function start() {
  const time = { now: 0 };
  const clock = { ...systemClock, now: () => time.now, mono: () => time.now };
  const { kv } = createMemoryStore({ clock: systemClock });
  const open = () => createUnknownMachines({ kv, clock, machines: () => [] });
  return { time, open, unknown: open(), put: vi.spyOn(kv, "put") };
}

const seen = (serial: string) => ({ uuids: [], serials: [serial], macs: [] });

test("the list and its writes are bounded, and the newest machines stay", async () => {
  const { put, time, unknown } = start();
  await Promise.all(Array.from({ length: 1000 }, (_, index) => unknown.record(seen(`SN-${index >> 1}`), "192.0.2.1")));
  expect(put).toHaveBeenCalledTimes(100);
  time.now += 60_000;
  await unknown.record(seen("SN-LAST"), "192.0.2.2");
  expect(await unknown.list()).toHaveLength(100);
  expect((await unknown.list())[0]).toMatchObject({ serial: "SN-LAST", address: "192.0.2.2" });
});

test("instances share one row for each machine, which expires after a week", async () => {
  const { open, time, unknown } = start();
  expect([await unknown.record(seen("SN-1"), "192.0.2.1"), await open().record(seen("SN-1"), "192.0.2.2")]).toEqual([true, false]);
  expect(await unknown.list()).toMatchObject([{ address: "192.0.2.2" }]);
  time.now += 7 * 24 * 3_600_000;
  expect(await unknown.list()).toEqual([]);
});

test("a failed write does not block the next, and only printable identities are kept", async () => {
  const { put, unknown } = start();
  put.mockRejectedValueOnce(new Error("disk full"));
  await expect(unknown.record(seen("SN-1"), "192.0.2.1")).rejects.toThrow("disk full");
  await unknown.record({ uuids: ["x"], serials: ["To Be Filled By O.E.M."], macs: ["y"] }, "192.0.2.1");
  await unknown.record(seen("SN\n2"), "192.0.2.1");
  expect(await unknown.list()).toMatchObject([{ serial: "SN?2" }]);
});
