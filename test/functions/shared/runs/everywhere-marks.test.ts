import { expect, test } from "vitest";
import { createMemoryStore, type EventStore, type Obligation } from "#events";
import { createLedger } from "#events/state/ledger.ts";
import powerOn from "#functions/power/power-on.ts";
import { crashEverywhere, createFakeWorld, type FakeWorld } from "#functions/testing/mod.ts";
import { machine, notTheSameLookAgain } from "../../everywhere.ts";
import { guardsOf } from "../../rig.ts";

const kinds: readonly Obligation["kind"][] = ["cordon", "arm", "boot-override", "half-installed"];

/** Off, cordoned, and armed to be wiped at its next start, as a rebuild left it that was broken off. */
function brokenOff(world: FakeWorld): void {
  const box = world.machine(machine);
  box.press("off");
  Object.assign(box.node, { unschedulable: true, cordonedBy: "test/earlier" });
  box.override = { target: "pxe", once: true };
  void world.netboot.arms.arm(machine, { run: "earlier", profile: { kernel: "k", initramfs: "i", args: [], wipe: true }, within: "3h" });
}

test.each(["crash", "stop"] as const)(
  "a machine that a rebuild left armed is switched on, worker hit (%s) at every point: it is never wiped, and no mark is left",
  async (how) => {
    const histories = await crashEverywhere<{ world: FakeWorld; store: EventStore }>(
      powerOn,
      {
        async store(clock) {
          const store = createMemoryStore({ clock });
          const obligations = kinds.map((kind) => ({ kind, machine, undo: "by hand" }));
          await createLedger(store).change(machine, (now) => ({ ...now, left: { run: "earlier", obligations } }));
          return store;
        },
        world(clock, store) {
          const world = createFakeWorld(clock, { machines: ["gpu-01", machine] });
          brokenOff(world);
          return { world, store };
        },
        ports: ({ world }) => ({ ...world.ports }),
        guards: (runtime, { world }) => guardsOf(runtime, world),
        data: { machine },
      },
      () => undefined,
      { how, at: notTheSameLookAgain(2) },
    );
    expect(histories.length).toBeGreaterThan(20);
    for (const { hit, reason, status, world } of histories) {
      const where = `hit ${hit?.label ?? "nowhere"}, ended ${status}: ${reason}`;
      const box = world.world.machine(machine);
      expect(status, where).toBe("ok");
      expect(box.did, where).toMatchObject({ on: 1, wipe: 0, install: 0, uncordon: 1 });
      expect(box.override, where).toEqual({ target: "none", once: false });
      expect((await world.world.netboot.arms.of(machine))?.state, where).toBe("disarmed");
      const { left, quarantine } = await createLedger(world.store).of(machine);
      expect([left, quarantine], where).toEqual([undefined, undefined]);
    }
  },
);
