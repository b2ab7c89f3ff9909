import drill from "#functions/power/drill.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { createEvidence } from "#functions/shared/fleet/loss-evidence.ts";
import { createWatch, watchesOf } from "#functions/shared/probes/watcher.ts";
import { agreeing, machine, type Story, tellEverywhere } from "../everywhere.ts";

const story = { spec: nodeLost, data: { machine }, meanwhile: agreeing, ends: "on", off: 1, on: 1, looks: 1 } as const;

/** Gives an instance the evidence that the machine hangs, as its probes of a late lease would. */
function suspect(ports): void {
  const baseline = { values: { counter: "0" }, firmware: "1.0", bmcStartedAt: 0 };
  const now = ports.history.mono();
  watchesOf(ports).set(machine, createWatch(now, { renewedAt: now, boot: { kind: "counter", baseline }, cutAt: now }));
}

/** The run finds the machine hung. The guards have their own watch here, and share that evidence only if it `holds`. */
const hung = (holds: boolean): Pick<Story, "prepare" | "spec"> => ({
  prepare(world) {
    Object.assign(world.machine(machine).bmc, { bootSignal: { kind: "counter" }, identity: { firmware: "1.0" } });
    world.machine(machine).hang();
    if (holds) suspect(world.ports);
  },
  spec: {
    ...nodeLost,
    handler(context) {
      suspect(context.ports);
      return nodeLost.handler(context);
    },
  },
});

const stories: readonly Story[] = [
  { ...story, where: "of a machine that is off", off: 0, prepare: (world) => world.machine(machine).press("off") },
  { ...story, where: "with an early cut", ...hung(true) },
  { ...story, where: "whose evidence lapses before the cut", ...hung(false) },
  {
    ...story,
    where: "whose BMC answers only after the grace period",
    prepare(world, clock) {
      const box = world.machine(machine);
      box.hang();
      Object.defineProperty(box.bmc, "silent", { get: () => clock.mono() < 240_000 });
    },
  },
  {
    ...story,
    spec: drill,
    data: { machine, forceOff: false },
    where: "that calibrates",
    reboots: 1,
    evidence: ({ store }) => createEvidence(store),
    prepare(world) {
      world.machine(machine).bmc.bootSignal = { kind: "counter" };
      world.machine(machine).volumes = [];
    },
  },
];

for (const one of stories) tellEverywhere(one, [["honest", "crash"]]);
