import { expect, test } from "vitest";
import powerOn from "#functions/power/power-on.ts";
import { withFlashRecords } from "#functions/shared/probes/flashes.ts";
import { createFlashes, type Flashes } from "#functions/shared/records/firmware.ts";
import { crashEverywhere, createFakeWorld, type FakeWorld } from "#functions/testing/mod.ts";
import { machine, notTheSameLookAgain } from "../everywhere.ts";
import { guardsOf } from "../rig.ts";

test("wherever the instance crashes, the boot that applies an update is recorded, and waited for", async () => {
  const histories = await crashEverywhere<{ fakes: FakeWorld; flashes: Flashes }>(
    powerOn,
    {
      world(clock, store) {
        const fakes = createFakeWorld(clock, { machines: [machine] });
        const box = fakes.machine(machine);
        box.press("off");
        box.host.bootMs = 6 * 60_000;
        Object.assign(box.bmc, { losesAnswers: true, activity: { firmwareUpdate: false, stagedUpdate: "BIOS", raw: "idle" } });
        return { fakes, flashes: createFlashes(store, () => clock.now()) };
      },
      ports: ({ fakes }) => ({ ...fakes.ports }),
      guards(runtime, { fakes: { ports } }) {
        const power = withFlashRecords(ports, runtime.store, () => runtime.clock.now());
        return guardsOf(runtime, { ports: { ...ports, power } });
      },
      data: { machine },
    },
    () => undefined,
    { how: "crash", at: notTheSameLookAgain(2) },
  );
  expect(histories.length).toBeGreaterThan(20);
  for (const { hit, status, world } of histories) {
    const { boot } = await world.flashes.of(machine);
    expect([status, boot?.name, world.fakes.machine(machine).did.on], hit?.label).toEqual(["ok", "BIOS", 1]);
  }
});
