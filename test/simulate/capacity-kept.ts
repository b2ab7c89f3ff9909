import { besidePool, type Happening } from "./happenings.ts";
import { ends, happening, type Kept, shutDownByHand } from "./kept.ts";
import type { Capacity } from "./pool.ts";
import type { History } from "./simulation.ts";

/** A short history of a site whose pool scales. It ends an hour after its last happening. */
export const withPool = (happenings: readonly Happening[], capacity: Capacity = { min: 0 }): History => ({
  ...{ seed: 1, days: ((happenings.at(-1)?.at ?? 0) + 4000) / 86_400, machines: besidePool, processes: 1 },
  ...{ capacity, happenings },
});

const kept = (defect: string, invariant: string, ...history: Parameters<typeof withPool>): Kept => ({
  defect,
  invariant,
  ...withPool(...history),
});

const tooMany = "no cause wakes more machines than its pods need";

/** Like `mended` of kept.ts, for sites with a pool that scales. Their idle machines fall asleep after 600 s, `gpu-5` after 930 s. */
export const mendedInPool: readonly Kept[] = [
  kept("a poweroff soon after a wake is taken for our own sleep", shutDownByHand, [
    happening(300, "types poweroff soon after a start", "gpu-1"),
  ]),
  kept("nobody notices a sleeper that is switched on before its power is read again", "every lost machine is back, or a person was asked", [
    happening(400, "sleep", "gpu-1"),
    happening(420, "presses its button", "gpu-1"),
    happening(430, "hangs", "gpu-1"),
  ]),
  kept("a sleeping spare waits for a failed machine that never boots again", "no pod waits for a sleeper without a true reason", [
    happening(1000, "a workload comes", "gpu-1", 2400),
    happening(1300, "does not boot", "gpu-1", 1500),
    happening(1310, "hangs", "gpu-1"),
  ]),
  kept("a waking machine counts as full, because its restored Node has a pod and offers nothing yet", tooMany, [
    happening(1100, "a service runs everywhere", "gpu-1", 900),
    happening(1200, "a workload comes", "gpu-1", 900, 3),
  ]),
  kept("a wake that a guard has held back switches its machine on for pods that are long gone", tooMany, [
    happening(1199, "its BMC is slow", "gpu-1", 60),
    happening(1200, "a workload comes", "gpu-1", 90),
    happening(1217, "freeze", "gpu-1", 900),
  ]),
  kept("a sleeper that a person wants off, and that starts anyway, serves without its labels and taints", ends, [
    happening(1000, "off", "gpu-1"),
    happening(1100, "presses its button", "gpu-1"),
  ]),
  kept(
    "a sleeper that somebody has switched on stays cordoned, because its wake waits for watts that it draws already",
    "only a machine that is off waits for watts",
    [happening(1000, "a workload comes", "gpu-1", 3000, 7), happening(1800, "presses its button", "gpu-3")],
    { min: 0, node: "keep" },
  ),
  kept(
    "a pod waits for a machine that comes back with mains, and is told that a wake begins next",
    "no pod waits for a sleeper without a true reason",
    [
      happening(1000, "wake", "gpu-2"),
      happening(1200, "mains fails", "gpu-1", 900),
      happening(1500, "does not boot", "worker-1", 1200),
      happening(2000, "a workload comes", "gpu-1", 1800),
    ],
    { min: 0, ups: true },
  ),
  kept(
    "the judge takes a machine for lost that the battery keeps off in the middle of a power cycle",
    "a loss is noticed within minutes",
    [happening(240, "mains fails", "gpu-1", 1500), happening(244, "cycle --hard", "gpu-1")],
    { min: 0, ups: true },
  ),
  kept(
    "a machine that a freeze keeps off after a mains failure counts as awake",
    "a pool under its minimum wakes a machine, or a person is told",
    [happening(1200, "mains fails", "gpu-1", 300), happening(1600, "freeze", "gpu-1", 3600)],
    { min: 1, ups: true },
  ),
  kept(
    "a machine that was switched on while the API was away sleeps again without its labels, and never gets them back",
    "no pod waits for a sleeper without a true reason",
    [
      happening(1000, "the API is away", "gpu-1", 300),
      happening(1010, "on", "gpu-4"),
      happening(1100, "sleep", "gpu-4"),
      happening(2400, "a workload comes", "gpu-1", 900, 9),
    ],
  ),
  kept(
    "sleepers take the watts of a control plane that is down, so it cannot come on again",
    "no machine is switched on beyond the limit of watts",
    [
      happening(600, "presses its button", "cp-1"),
      happening(1200, "a workload comes", "gpu-1", 1800, 9),
      happening(1800, "a workload comes", "gpu-1", 900, 4),
    ],
  ),
  kept(
    "a wake that waits behind a question counts as awake for a day",
    "a pool under its minimum wakes a machine, or a person is told",
    [
      happening(1200, "rebuild", "gpu-3"),
      happening(1300, "wake", "gpu-3"),
      happening(1400, "off", "gpu-5"),
      happening(1400, "off", "gpu-1"),
    ],
    { min: 1 },
  ),
  kept(
    "a sleep right after a wake remembers the Node as it was before its kubelet reported",
    "no pod waits for a sleeper without a true reason",
    [happening(1217, "wake", "gpu-5"), happening(1300, "sleep", "gpu-5"), happening(1800, "a workload comes", "gpu-1", 900, 9)],
  ),
  {
    ...kept(
      "the judge counts a wake although a person put the machine to sleep before the scheduler had its time",
      tooMany,
      [happening(57_694, "a workload never schedules", "gpu-1", 3600, 36), happening(57_826, "all are ordered at once", "gpu-1", 240, 4)],
      { min: 0, drain: true, ups: false },
    ),
    ...{ seed: 100_011, gpus: true },
  },
  {
    ...kept("the label of a reboot that waits counts as a new template, so a stopped cause wakes another machine", tooMany, [
      happening(691, "NVSentinel insists", "gpu-1"),
      happening(1108, "a workload never schedules", "gpu-1", 3600),
    ]),
    ...{ capacity: { min: 1 }, gpus: true },
  },
  {
    ...kept(
      "the judge does not believe that a machine has lost a GPU right after its wake",
      "no pod waits for a sleeper without a true reason",
      [
        happening(1100, "a workload comes", "gpu-1", 900),
        happening(1200, "a workload comes", "gpu-1", 900, 6),
        happening(1286, "a bad driver", "gpu-1"),
      ],
    ),
    gpus: true,
  },
];
