import { expect, test } from "vitest";
import { basicPower } from "#adapters/power/unsupported.ts";
import { createFakeTime } from "#events/testing/mod.ts";
import { confirmLost } from "#functions/shared/probes/lost.ts";
import { createFakeWorld } from "#functions/testing/mod.ts";

/** A machine that has hung for two minutes, behind a device that can only read and switch its power. */
async function hungMachine() {
  const clock = createFakeTime().clock();
  const world = createFakeWorld(clock, { machines: ["m1"] });
  const { machine, capabilities, state, identity, on, off } = world.ports.power.of("m1");
  const power = basicPower({ machine, capabilities, state, identity, on, off });
  world.machine("m1").hang();
  await clock.sleep(120_000);
  return { power, bmc: world.machine("m1").bmc, ports: { ...world.ports, power: { of: () => power } } };
}

test("a machine counts as lost although its device cannot report boots and firmware updates", async () => {
  const { ports } = await hungMachine();
  expect(await confirmLost("m1", ports)).toMatchObject({ is: "lost" });
});

test("a machine does not count as lost while such a device is silent", async () => {
  const { bmc, ports } = await hungMachine();
  bmc.silent = true;
  expect(await confirmLost("m1", ports)).toMatchObject({ is: "silent" });
});

test("a call that the driver does not implement is refused as unsupported", async () => {
  const { power } = await hungMachine();
  await expect(power.powerReading()).rejects.toMatchObject({ code: "LO_UNSUPPORTED" });
});
