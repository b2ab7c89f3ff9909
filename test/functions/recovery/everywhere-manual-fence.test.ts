import { expect, test } from "vitest";
import { createIncidents } from "#events";
import nodeLost from "#functions/recovery/node-lost.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { assemble, guardsOf } from "../assemble.ts";
import { machine, notTheSameLookAgain } from "../everywhere.ts";

/** An operator who does what each stage says, and at once. */
async function obey({ accept, runtime: { clock, incidents } }, box): Promise<void> {
  for (let before: string | undefined; ; await clock.sleep(5000)) {
    const stage = (await incidents.of(machine))?.manualFence?.stage;
    if (stage === "plug-in") return box.press("on");
    if (stage === "unplug" && before !== stage) {
      box.press("off");
      const data = { machine, reason: "unplugged", until: new Date(clock.now() + 3_600_000).toISOString() };
      await accept({ type: "off-attested", data, origin: "operator", source: "test", actor: "alice" });
    }
    before = stage;
  }
}

test.each([
  ["without a BMC", "crash", true],
  ["with a dark BMC", "stop", false],
] as const)("a manual fence %s survives a %s at every point, and taints only a machine that is off", async (_, how, withoutBmc) => {
  const histories = await crashEverywhere(
    nodeLost,
    {
      world(clock, store) {
        const world = createFakeWorld(clock, { machines: ["gpu-01", { name: machine, withoutBmc }, "gpu-03"], patience: "60s" });
        const box = Object.assign(world.machine(machine), { pods: [{ name: "db-0", owner: "StatefulSet/db" }], volumes: ["pvc-1"] });
        box.bmc.silent = true;
        box.hang();
        void clock.sleep(50_000).then(() => createIncidents(store).open(machine, "seen to go", clock.now()));
        const { ports, worker } = assemble({ store, clock, world, functions: [] });
        void obey(worker, box);
        return { box, ports, world };
      },
      ports: ({ ports }) => ({ ...ports }),
      guards: (runtime, scene) => guardsOf(runtime, scene),
      data: { machine },
    },
    ({ status, world: { box, world } }) => {
      expect([status, world.violations(), box.writes, box.volumes, box.did.taint]).toEqual(["ok", [], [], [], 1]);
      expect(box.node).toMatchObject({ unschedulable: false, taintedAt: undefined });
    },
    { how, skipRepeats: true, at: notTheSameLookAgain(2) },
  );
  expect(histories.length).toBeGreaterThan(20);
});
