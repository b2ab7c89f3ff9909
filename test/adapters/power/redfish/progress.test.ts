import { expect, test } from "vitest";
import { sample } from "#test/lab/redfish-samples.ts";
import { replayed } from "./replayed.ts";

const [memory, complete] = ["MemoryInitializationStarted", "SystemHardwareInitializationComplete"];
const minutes = 60_000;
/** The BMC's clock is years behind ours. */
const ago = (ms) => new Date(Date.UTC(2020, 0, 30) - ms).toISOString();

async function start(system, options = {}) {
  const rig = await replayed(sample(system, { "Managers/1": { DateTime: ago(0) } }), options);
  const booting = async () => (await rig.power.activity()).booting;
  /** Passes time in which the power is read every few minutes. */
  const watch = async (ms) => {
    for (let left = ms; left > 0; left -= 4 * minutes) {
      rig.pass(4 * minutes);
      await rig.power.state();
    }
  };
  return { booting, watch, pass: rig.pass, report: (LastState) => Object.assign(rig.at("Systems/1"), { BootProgress: { LastState } }) };
}

test.each([
  [false, "the end of POST", { BootProgress: { LastState: complete } }],
  [false, "iLO's end of POST", { Manufacturer: "HPE", Oem: { Hpe: { PostState: "InPostDiscoveryComplete" } } }],
  [true, "the end of POST after a recent start", { BootProgress: { LastState: complete }, LastResetTime: ago(2 * minutes) }],
  [true, "the middle of POST", { BootProgress: { LastState: memory } }],
  [true, "a state that has just begun", { BootProgress: { LastState: memory, LastStateTime: ago(minutes) }, LastResetTime: ago(1e9) }],
  [false, "a state that began weeks ago", { BootProgress: { LastState: memory, LastStateTime: ago(2e9) } }],
  [false, "a state after a start weeks ago", { BootProgress: { LastState: "PCIResourceConfigStarted" }, LastResetTime: ago(2e9) }],
  [true, "the firmware's menu", { BootProgress: { LastState: "SetupEntered" }, LastResetTime: ago(2e9) }],
  [false, "a machine that is off", { BootProgress: { LastState: memory }, PowerState: "Off" }],
])("booting is %s at first sight of %s", async (booting, _, system) => {
  expect(await (await start(system)).booting()).toBe(booting);
});

test("a machine is booting while its progress moves, and no longer when it has stood still for a quarter of an hour", async () => {
  const { booting, report, watch } = await start({ BootProgress: { LastState: "OSRunning" }, LastResetTime: ago(2e9) });
  expect(await booting()).toBe(false);
  for (const state of [memory, "PCIResourceConfigStarted", complete]) {
    report(state);
    await watch(12 * minutes);
    expect(await booting()).toBe(true);
  }
  await watch(8 * minutes);
  expect(await booting()).toBe(false);
});

test("a machine with a long boot time, or in its firmware's menu, gets longer", async () => {
  const slow = await start({ BootProgress: { LastState: memory } }, { bootMs: 30 * minutes });
  await slow.watch(40 * minutes);
  expect(await slow.booting()).toBe(true);
  await slow.watch(12 * minutes);
  expect(await slow.booting()).toBe(false);
  const menu = await start({ BootProgress: { LastState: "SetupEntered" } });
  await menu.watch(60 * minutes);
  expect(await menu.booting()).toBe(true);
});

test("a state in which the operating system has answered is at rest, however new it is", async () => {
  let answered = false;
  const { booting, report } = await start({ BootProgress: { LastState: memory } }, { life: async () => ({ answered, seen: "" }) });
  await booting();
  report(complete);
  expect(await booting()).toBe(true);
  answered = true;
  await expect.poll(booting).toBe(false);
  answered = false;
  expect(await booting()).toBe(false);
  report(memory);
  expect(await booting()).toBe(true);
});

test("the same state after a long gap is not taken for one that has stood still", async () => {
  const { booting, pass } = await start({ BootProgress: { LastState: memory } });
  await booting();
  pass(1e9);
  expect(await booting()).toBe(true);
});
