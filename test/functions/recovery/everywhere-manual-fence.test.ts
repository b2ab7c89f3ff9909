import { expect, test } from "vitest";
import { createIncidents } from "#events";
import nodeLost from "#functions/recovery/node-lost.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { assemble, guardsOf } from "../assemble.ts";
import { machine, notTheSameLookAgain } from "../everywhere.ts";

async function unplug({ accept, clock }, box): Promise<void> {
  box.press("off");
  const data = { machine, reason: "unplugged", until: new Date(clock.now() + 3_600_000).toISOString() };
  await accept({ type: "off-attested", data, origin: "operator", source: "test", actor: "alice" });
}

/** An operator who does what each stage says, and at once. */
async function obey({ accept, runtime: { clock, incidents } }, box): Promise<void> {
  for (let before: string | undefined; ; await clock.sleep(5000)) {
    const stage = (await incidents.of(machine))?.manualFence?.stage;
    if (stage === "plug-in") return box.press("on");
    if (stage === "unplug" && before !== stage) {
      await unplug({ accept, clock }, box);
    }
    before = stage;
  }
}

/** The recovery has failed after a cut without proof, and the operator has confirmed the controller's offer. */
async function confirmInQuarantine({ accept, runtime: { clock, ledger } }, box): Promise<void> {
  const quarantine = { reason: "it did not boot", run: "earlier", since: new Date(clock.now()).toISOString(), notBooted: true };
  await ledger.change(machine, (entry) => ({ ...entry, quarantine }));
  await clock.sleep(55_000);
  box.host.watts = { ...box.host.watts, standby: 0 };
  await unplug({ accept, clock }, box);
}

test.each([
  ["without a BMC", "crash", true, 0],
  ["with a dark BMC", "stop", false, 0],
  ["of a quarantined machine on a live plug", "crash", true, 1],
] as const)(
  "a manual fence %s survives a %s at every point, and taints only a machine that is off",
  async (_, how, withoutBmc, outlets) => {
    const histories = await crashEverywhere(
      nodeLost,
      {
        world(clock, store) {
          const world = createFakeWorld(clock, {
            machines: ["gpu-01", { name: machine, withoutBmc, ...(outlets && { outlets }) }, "gpu-03"],
            patience: "60s",
          });
          const box = Object.assign(world.machine(machine), { pods: [{ name: "db-0", owner: "StatefulSet/db" }], volumes: ["pvc-1"] });
          box.bmc.silent = true;
          box.hang();
          void clock.sleep(50_000).then(() => createIncidents(store).open(machine, "seen to go", clock.now()));
          const { ports, worker } = assemble({ store, clock, world, functions: [] });
          if (outlets) void confirmInQuarantine(worker, box);
          void obey(worker, box);
          return { box, ports, world };
        },
        ports: ({ ports }) => ({ ...ports }),
        guards: (runtime, scene) => guardsOf(runtime, scene),
        data: { machine },
      },
      ({ journal, status, world: { box, world } }) => {
        expect([status, world.violations(), box.writes, box.volumes, box.did.taint]).toEqual(["ok", [], [], [], 1]);
        expect(JSON.stringify(journal).includes("stays cordoned")).toBe(outlets > 0);
        // `late-return` uncordons a quarantined machine.
        expect(box.node).toMatchObject({ unschedulable: outlets > 0, taintedAt: undefined });
      },
      { how, skipRepeats: true, at: notTheSameLookAgain(2) },
    );
    expect(histories.length).toBeGreaterThan(20);
  },
);
