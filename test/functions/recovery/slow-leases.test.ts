import { expect, test } from "vitest";
import { rack, startRig } from "../rig.ts";

const watch = ["recovery", "late-leases", "storms", "attention"];

/** Ten workers whose leases have these durations, in turn. */
async function withLeases(...durations: number[]) {
  const rig = await startRig({ machines: rack, watch });
  for (const [at, { host }] of rig.world.machines().entries()) host.leaseSeconds = durations[at % durations.length];
  await rig.clock.sleep(240_000);
  return { ...rig, late: rig.ports.history.evidence?.late };
}

test.each([[[120]], [[40, 120]], [[20, 40, 100]]])(
  "with leases of %j s, only a hung machine is late, and it is recovered",
  async (durations) => {
    const { clock, late, world } = await withLeases(...durations);
    const seen = new Set<string>();
    const box = world.machine("gpu-02");
    box.hang();
    for (let second = 0; second < 300; second += 1) {
      await clock.sleep(1000);
      for (const machine of late) seen.add(machine);
    }
    expect([[...seen], box.isReady(), box.did.off]).toEqual([["gpu-02"], true, 1]);
  },
);

test("a short lease is late in time, although a longer one is older", async () => {
  const { clock, late, world } = await withLeases(240, 40);
  await clock.sleep(10_000);
  world.machine("gpu-02").hang();
  await clock.sleep(18_000);
  expect([...late]).toEqual(["gpu-02"]);
});
