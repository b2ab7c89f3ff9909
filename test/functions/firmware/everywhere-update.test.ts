import { expect, test } from "vitest";
import firmwareUpdate from "#functions/firmware/firmware-update.ts";
import { withFlashRecords } from "#functions/shared/probes/flashes.ts";
import { createFlashes } from "#functions/shared/records/firmware.ts";
import { flashOf } from "#functions/shared/rules/firmware/flash.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { guardsOf } from "../rig.ts";
import { approvedChildRuns, bios, bmc, equip, machine, model, settings } from "./site.ts";

/** An approved update. `unprotected` has the times at which a chip was written, and the guard would have allowed a cut. */
const scenarioOf = (declared: object) => ({
  data: { machine },
  actor: "alice",
  guards: guardsOf,
  ports: ({ ports }) => ports,
  world(clock, store) {
    const world = equip(createFakeWorld(clock, { machines: [{ name: machine, firmware: [{ model, ...declared }] }] }));
    const box = world.machine(machine);
    const now = () => clock.now();
    const flashes = createFlashes(store, now);
    const ports = {
      ...world.ports,
      power: withFlashRecords(world.ports, store, now),
      restrictions: { ...world.ports.restrictions, flashes },
      childRuns: approvedChildRuns(world),
    };
    const unprotected: number[] = [];
    void (async () => {
      for (;;) {
        await clock.sleep(10_000);
        box.power();
        if (clock.mono() < box.firmware.writesUntil && !flashOf(await flashes.of(machine))) unprotected.push(clock.mono());
      }
    })();
    return { box, ports, unprotected };
  },
});

/** Every point from the last reading before the request to the first one after it, and then each change of the flash record. */
function aroundTheRequest() {
  let phase = "before";
  return ({ label }): boolean => {
    if (phase === "before" && /firmware\.(update|setBios)/.test(label)) phase = "sending";
    if (phase === "sending" && label.includes("firmware.findTask")) phase = "after";
    return phase === "sending" || /flashes\.|\.of\.on$/.test(label);
  };
}

test.each([
  ["crash", "BIOS", { bios }, "flash", 2],
  ["crash", "BMC", { bmc }, "flash", 1],
  ["stop", "BMC", { bmc }, "flash", 1],
  ["crash", "settings", { settings }, "set-bios", 1],
])(
  "a %s before, during or after the upload (%s) repeats nothing, and leaves no flash unprotected",
  async (how, _, declared, verb, cycles) => {
    const histories = await crashEverywhere(
      firmwareUpdate,
      scenarioOf(declared),
      ({ status, world: { box, unprotected } }) => {
        const sent = box.writes.filter((write) => write.verb === verb).length;
        expect([box.violations, unprotected]).toEqual([[], []]);
        // After an intent, nobody can prove that the image was not sent.
        expect([status, sent, box.did.off, box.node.unschedulable]).toEqual(sent ? ["ok", 1, cycles, false] : ["parked", 0, 0, true]);
      },
      { how, at: aroundTheRequest() },
    );
    const resumed = histories.filter(({ journal }) => journal.some(({ is }) => is === "resumed")).map(({ status }) => status);
    expect(new Set(resumed)).toEqual(new Set(verb === "flash" ? ["ok", "parked"] : ["ok"]));
  },
);
