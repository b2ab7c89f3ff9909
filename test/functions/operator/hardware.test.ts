import { expect, test } from "vitest";
import { machineTable } from "#adapters/cli/mod.ts";
import { hardwareRecord, powerKey } from "#events";
import { hardwareOf } from "#functions/operator/hardware.ts";
import { machineRow } from "#test/adapters/http/operator.ts";

const at = "2026-01-01T00:00:00.000Z";
const healthy = { supply: "ok", fan: "ok", memory: "ok", drive: "ok" };

function shown(reading, { hours = 0, from = "a", bmc = {} } = {}) {
  const seen = new Map([
    [hardwareRecord.key("m"), { value: { at, from: "a", firmware: {}, parts: healthy, system: "ok", faults: [], ...reading } }],
    [powerKey("m"), { value: { bmc: { from } } }],
  ]);
  return hardwareOf({ name: "m", bmc }, seen, Date.parse(at) + hours * 3_600_000);
}

test.each([
  [{}, "ok", "ok"],
  [{ system: "unknown" }, "ok", "ok"],
  [{ parts: { ...healthy, fan: "unknown" } }, "unknown", "unknown (ok: supply, memory, drive)"],
  [{ parts: { ...healthy, fan: "degraded", drive: "unknown" } }, "degraded", "degraded: fan"],
  [{ parts: { ...healthy, fan: "degraded", drive: "failed" } }, "failed", "failed: drive"],
  [{ system: "failed" }, "failed", "failed: system"],
])("%j is %s", (reading, health, cell) => {
  const hardware = shown(reading);
  expect(hardware.health).toBe(health);
  expect(
    machineTable([{ ...machineRow, hardware }], { wide: true })[1]
      .split("  ")
      .at(-1),
  ).toBe(cell);
});

test("in an old reading nothing is healthy any more, and faults stay", () => {
  expect(shown({}, { hours: 2 })).toMatchObject({ health: "ok", readAt: at });
  expect(shown({}, { hours: 4 })).toMatchObject({ health: "unknown", system: "unknown", stale: true });
  expect(shown({ parts: { ...healthy, fan: "failed" } }, { hours: 4 }).parts).toMatchObject({ fan: "failed", drive: "unknown" });
});

test("the reading of a BMC that the machine no longer has is not shown", () => {
  expect([shown({}, { from: "b" }), shown({}, { bmc: null })]).toEqual([undefined, undefined]);
});
