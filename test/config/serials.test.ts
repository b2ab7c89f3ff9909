import { expect, test } from "vitest";
import { createSerialsOf } from "#config/wire/serials.ts";
import { powerKey } from "#events";
import { mustBe } from "#functions/install/steps/disks.ts";
import { createRig } from "#test/adapters/os/talos/rig.ts";

const machine = { name: "m1", serial: "BOARD", bmc: {} };
const identity = { uuids: [], serial: "TAG", otherSerials: ["BOARD"] };
const serialsWith = (read, stored) =>
  createSerialsOf(
    { machine: () => machine },
    { of: () => ({ identity: read }) },
    { kv: { get: async (_, key) => (key === powerKey("m1") && stored ? { value: { bmc: { identity: stored } } } : undefined) } },
  );
const silent = () => Promise.reject(new Error("no answer"));

test("a BMC is asked once for the serials of its machine", async () => {
  let reads = 0;
  const serialsOf = serialsWith(async () => ++reads && identity);
  expect([await serialsOf("m1"), await serialsOf("m1"), reads]).toEqual([["TAG", "BOARD"], ["TAG", "BOARD"], 1]);
});

test("the last answer of a silent BMC counts, and the BMC of another machine never", async () => {
  expect(await serialsWith(silent, identity)("m1")).toEqual(["TAG", "BOARD"]);
  expect(await serialsWith(silent)("m1")).toEqual([]);
  expect(await serialsWith(async () => ({ uuids: [], serial: "TAG" }))("m1")).toEqual([]);
});

test.each([
  [["SN-m1", "BOARD"], true],
  [["SN-else", "BOARD"], false],
])("with the serials %j, Talos counts as the machine of the file: %s", async (serials, isIt) => {
  const { machine: talos, permit } = await createRig({ talos: { identityOf: () => machine, serialsOf: async () => serials } });
  const system = await talos.system();
  if (isIt) {
    mustBe(machine, system);
    await talos.reboot(permit("os-reboot"), "default");
  } else {
    expect(() => mustBe(machine, system)).toThrow("the inventory says");
    await expect(talos.reboot(permit("os-reboot"), "default")).rejects.toMatchObject({ code: "LO_TALOS_IDENTITY" });
  }
});
