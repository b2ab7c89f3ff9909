import { expect, test } from "vitest";
import { lasting } from "./exception-histories.ts";
import { happening } from "./kept.ts";
import { simulate } from "./simulation.ts";

// Each history is a short form of the defect that its seed has found.

const day = 86_400;

test.for([
  [
    "a machine that a colleague has reset during a freeze is cut while it boots",
    lasting(16, [happening(120, "hangs", "cp-1"), happening(150, "freeze", "cp-1", 485), happening(575, "reboots", "cp-1")], {
      seed: 6_000_102,
      timing: true,
      slowBoots: true,
    }),
  ],
  [
    "a dead kubelet turns a hang an hour later into a mass failure",
    lasting(2, [], {
      seed: 6_000_198,
      timing: true,
      oneControlPlane: true,
      settled: { happenings: [happening(0, "its kubelet dies", "worker-2", day, 3)], machine: "worker-7" },
    }),
  ],
  [
    "each reload restarts failure detection",
    lasting(2, [], { seed: 6_000_121, timing: true, settled: { happenings: [], machine: "worker-3", reloads: true } }),
  ],
  [
    "each reload delays the recovery of the only control plane",
    lasting(2, [], {
      seed: 6_700_023,
      timing: true,
      oneControlPlane: true,
      quorumLoss: true,
      settled: { happenings: [], machine: "cp-1", reloads: true },
    }),
  ],
  [
    "machines that boot after a power-on count as a mass failure",
    lasting(
      32,
      [
        ...["worker-1", "worker-2"].map((machine, index) => happening(600 + index, "off", machine)),
        happening(1440, "hangs", "cp-3"),
        ...["worker-1", "worker-2"].map((machine, index) => happening(1500 + index, "on", machine)),
      ],
      { seed: 6_000_170, timing: true, slowBoots: true },
    ),
  ],
] as const)("fixed: %s", async ([, history]) => {
  const { settled, story, violations } = await simulate(history, { settles: false });
  expect(violations, story.join("\n")).toEqual([]);
  if (history.settled) expect(settled).toMatchObject({ predicted: "recover", matches: true });
});
