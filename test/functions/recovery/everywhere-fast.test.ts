import drill from "#functions/power/drill.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { createEvidence } from "#functions/shared/fleet/loss-evidence.ts";
import { agreeing, machine, type Story, tellEverywhere } from "../everywhere.ts";

const story = { spec: nodeLost, data: { machine }, meanwhile: agreeing, ends: "on", off: 1, on: 1, looks: 1 } as const;

/** The machine counts as hung, and `atTheCut` is what the last reading shows. */
const hung = (atTheCut: "hung" | undefined): Pick<Story, "evidence" | "prepare"> => ({
  prepare: (world) => world.machine(machine).hang(),
  evidence({ store }) {
    const evidence = createEvidence(store);
    evidence.suspects.set(machine, { verdict: () => "hung", dueInMs: () => 0, hasRestarted: () => false, recheck: async () => atTheCut });
    return evidence;
  },
});

const stories: readonly Story[] = [
  { ...story, where: "of a machine that is off", off: 0, prepare: (world) => world.machine(machine).press("off") },
  { ...story, where: "with an early cut", ...hung("hung") },
  { ...story, where: "whose evidence lapses before the cut", ...hung(undefined) },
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
