import { expect, test } from "vitest";
import { withOutlets } from "#adapters/power/mains/powers.ts";
import { createIncidents, createMemoryStore, type FunctionSpec, powerCycle } from "#events";
import gpuRepair from "#functions/gpus/gpu-repair.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import revive from "#functions/recovery/revive.ts";
import { defineFunction } from "#functions/shared/define/define.ts";
import { outletIds } from "#functions/shared/probes/mains.ts";
import { cutMains } from "#functions/shared/steps/mains.ts";
import { crashEverywhere, createFakeWorld, type FakeMachine, type FakeMachineOptions, type Point } from "#functions/testing/mod.ts";
import { agreeing, machine } from "../../everywhere.ts";
import { guardsOf } from "../../rig.ts";
import { outletOf, outletsOf, pi, server, serves } from "./mains-site.ts";

const cutPorts = ["inventory", "power", "mains", "drills", "os", "cluster", "restrictions"] as const;

/** The points around the requests to outlets: each request itself, and what the journal says before and after an act. */
const isAtAnAct = ({ label }: Point) => /mains.*\.(on|off)\b|append.*(intent|outcome)/.test(label);

/** Hits the worker around every act, with outlets whose answers are lost. Each outlet must get one off and one on, and the machine serve. */
async function everywhere(
  spec: FunctionSpec,
  how: "crash" | "stop",
  options: Partial<FakeMachineOptions>,
  fail: (box: FakeMachine) => void,
  data: object = {},
) {
  const histories = await crashEverywhere(
    spec,
    {
      async store(clock) {
        const store = createMemoryStore({ clock });
        await createIncidents(store).open(machine, "seen to go", clock.now());
        return store;
      },
      world(clock) {
        const world = createFakeWorld(clock, { machines: ["gpu-01", { name: machine, ...options }], patience: "60s" });
        const box = world.machine(machine);
        for (const outlet of box.outlets) outlet.losesAnswers = true;
        const drill = { run: "before", offMs: 1, bootMs: 1, gpus: 0, hardware: {}, startsWithMains: true } as const;
        void outletIds(machine, world.ports).then((outlets) => world.drills.passed.set(machine, { ...drill, outlets }));
        fail(box);
        return { ...world, box, ports: { ...world.ports, power: withOutlets(world.ports.power, { ...world.ports, clock }) } };
      },
      ports: ({ ports }) => ({ ...ports }),
      guards: (runtime, world) => guardsOf(runtime, world),
      data: { machine, ...data },
      meanwhile: agreeing,
    },
    ({ reason, status, world: { box, violations } }) => {
      const sent = (verb: string) => box.writes.filter((write) => write.verb === verb).length;
      // A shutdown whose request never left cannot be told from one that hangs, so a person is asked before any outlet is touched.
      if (status === "parked" && reason?.includes("os-shutdown")) return void expect(sent("mains-off")).toBe(0);
      expect([status, sent("mains-off"), sent("mains-on")]).toEqual(["ok", box.outlets.length, box.outlets.length]);
      expect([box.did.off, box.did.on, outletsOf(box).includes(false), serves(box), violations()]).toEqual([1, 1, false, true, []]);
    },
    { how, at: isAtAnAct },
  );
  expect(histories.filter(({ hit }) => hit?.label.includes("mains")).length).toBeGreaterThan(1);
}

test("a machine that has only a plug is recovered once, wherever the worker is killed", () =>
  everywhere(nodeLost, "crash", pi, (box) => box.hang()));

test("an outlet that cannot be read after its cut is turned on again, wherever the worker is killed", async () => {
  const cut = defineFunction(
    { id: "cut", on: powerCycle, acts: ["mains-off", "mains-on"], uses: cutPorts, timeout: "1h" },
    ({ ports, step }) => cutMains(machine, step, ports).then(() => undefined),
  );
  const histories = await crashEverywhere(
    cut,
    {
      world(clock) {
        const world = createFakeWorld(clock, { machines: [{ name: machine, ...pi }] });
        outletOf(world.machine(machine)).isUnreadableWhileOff = true;
        return world;
      },
      ports: ({ ports }) => ({ ...ports }),
      data: { machine },
    },
    ({ reason, status, world }) => {
      const box = world.machine(machine);
      const verbs = box.writes.map(({ verb }) => verb);
      expect(verbs.length).toBe(new Set(verbs).size);
      // A request that may have been sent is never repeated, so a person is asked if the crash came just before it.
      if (status === "parked") return void expect(verbs).toEqual(["mains-off"]);
      expect([status, verbs, outletsOf(box)]).toEqual(["failed", ["mains-off", "mains-on"], [true]]);
      expect(reason).toContain("may have lost power");
    },
    { at: isAtAnAct },
  );
  expect(histories.filter(({ status }) => status === "failed").length).toBeGreaterThan(3);
});

test("a GPU is repaired by one cut of the mains, wherever the worker is killed", () => {
  const gpuFaults = { upTo: "mains", wait: "1m", soak: "10s", lemon: "3/30d" } as const;
  return everywhere(gpuRepair, "crash", { ...pi, gpus: 2, gpuFaults }, ({ gpus }) => gpus.fail({ curedBy: "mains" }), { reason: "Xid 79" });
});

test.each(["crash", "stop"] as const)("a BMC is revived once by two outlets, wherever a %s hits the worker", (how) =>
  everywhere(revive, how, server, ({ bmc }) => Object.assign(bmc, { silent: true })),
);
