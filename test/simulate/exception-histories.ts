import type { ExceptionName, KnownDefect } from "./exceptions.ts";
import { besidePool, type Happening } from "./happenings.ts";
import { happening } from "./kept.ts";
import type { Repairs } from "./sickness.ts";
import type { History } from "./simulation.ts";

/** A history that passes the judge only because of an exception. */
export interface ShortHistory extends History {
  /** Default false: it ends without the hours in which the site settles. */
  readonly settles?: boolean;
}

type Site = Partial<ShortHistory>;

const hour = 3600;

export const lasting = (minutes: number, happenings: readonly Happening[], site?: Site): ShortHistory => ({
  seed: 1,
  days: minutes / 1440,
  machines: 10,
  processes: 1,
  happenings,
  ...site,
});
/** The same happening, whose time counts from a line of the story. */
export const after = (cue: RegExp, cued: Happening): Happening => ({ ...cued, cue });
export const withOperator = (general: Repairs["general"] = "report"): Site => ({
  operator: true,
  repair: { control: "report", general, gpu: "report" },
});
export const pool: Site = { machines: besidePool, capacity: { min: 0 } };

const allSleep = happening(60, "all are ordered at once", "gpu-1");
const workers = (count: number): string[] => Array.from({ length: count }, (_, index) => `worker-${index + 1}`);
const forceOff = /force-off is on its way/;
const powerOn = /power-on is on its way/;

/** For each exception, a history that fails without it. Those of known defects are in known-kept.ts. */
export const exceptionHistories: Readonly<Record<Exclude<ExceptionName, KnownDefect>, ShortHistory>> = {
  // Limits
  "not-yet-awake": lasting(
    22,
    [
      allSleep,
      happening(200, "does not boot", "gpu-5", hour),
      happening(380, "wake", "gpu-5"),
      after(powerOn, happening(9, "cancel", "gpu-5")),
    ],
    pool,
  ),
  "deleted-node": lasting(12, [
    happening(130, "hangs", "worker-1"),
    happening(160, "deletes its Node", "worker-1"),
    happening(400, "drill", "worker-1"),
    happening(450, "cancel", "worker-1"),
  ]),
  "not-running": lasting(27, [
    happening(120, "cycle --hard", "worker-1"),
    after(forceOff, happening(3, "a worker dies", "worker-1", hour)),
  ]),
  "api-down": lasting(12, [happening(120, "the API is away", "worker-1", hour), happening(130, "hangs", "worker-1")]),
  "instance-failover": lasting(
    10,
    [
      allSleep,
      happening(290, "a worker dies", "worker-1", 1),
      happening(300, "a workload comes", "gpu-1", 900),
      ...[340, 390, 440].map((at) => happening(at, "a worker dies", "worker-1", 1)),
    ],
    pool,
  ),
  "hung-or-off": lasting(
    42,
    [happening(120, "a worker dies", "worker-1", 200), happening(130, "hangs", "worker-2"), happening(200, "deletes its Node", "worker-2")],
    { wol: true },
  ),
  "talos-down": lasting(
    22,
    [happening(110, "its Talos is silent", "worker-1", hour), happening(120, "its kubelet dies", "worker-1", hour, 3)],
    withOperator(),
  ),
  "intermittent-fault": lasting(22, [happening(120, "keeps restarting", "worker-1", hour)], withOperator()),
  // The list withdraws a refused command until someone has tried it again.
  "stale-advice": lasting(
    22,
    [
      happening(60, "cycle --hard", "worker-1"),
      after(powerOn, happening(5, "cancel", "worker-1")),
      happening(959, "hold", "worker-1", 5),
      happening(1000, "freeze", "worker-1"),
      happening(1005, "on", "worker-1"),
      happening(1010, "cancel", "worker-1"),
    ],
    withOperator(),
  ),
  "unseen-restart": lasting(
    8,
    [happening(60, "gets another address", "worker-1", hour, 1), happening(120, "is reset while its hard cycle waits", "worker-1")],
    { outlets: true },
  ),
  "failed-restart": lasting(12, [
    happening(110, "does not boot", "worker-1", hour),
    happening(120, "cycle --hard", "worker-1"),
    after(forceOff, happening(3, "its BMC is silent", "worker-1", 5)),
    after(forceOff, happening(4, "cycle --hard", "worker-1")),
  ]),
  "late-gpu-fault": lasting(
    28,
    [
      happening(110, "its Talos is silent", "worker-1", 120),
      happening(120, "a GPU fails", "worker-1", 20, 6),
      happening(121, "hangs", "worker-1"),
      after(/node-lost \w+: finished/, happening(60, "release", "worker-1")),
    ],
    { gpus: true },
  ),
  "unknown-address": lasting(6, [
    happening(120, "its kubelet dies", "worker-1", hour, 3),
    happening(121, "gets another address", "worker-1", hour),
  ]),
  "unseen-flash": lasting(3, [
    happening(120, "cycle --hard", "worker-1"),
    after(/intent "power off"/, happening(0, "its firmware is flashed", "worker-1", 60, 1)),
  ]),
  "new-mark": lasting(
    10,
    [
      happening(120, "keeps a startup taint", "worker-1", hour),
      after(/os-reboot is on its way/, happening(0, "another controller works on it", "worker-1", 60, 1)),
    ],
    withOperator("reboot"),
  ),
  "request-in-flight": lasting(3, [happening(120, "cycle --hard", "worker-1"), after(forceOff, happening(0, "the STOP file", "worker-1"))]),
  "new-pet": lasting(6, [happening(120, "hangs", "worker-1"), after(/intent "power off"/, happening(0, "a pet moves in", "worker-1"))]),
  "late-edit": lasting(
    5,
    [happening(120, "rebuild, agreed", "worker-4", 20, 2), after(powerOn, happening(0, "a patch has a mistake", "worker-4", 600))],
    { maintenance: true },
  ),
  "unseen-system": lasting(
    16,
    [
      happening(120, "another system is installed by hand", "worker-4"),
      happening(125, "its system breaks", "worker-4"),
      happening(200, "rebuild of a system, agreed", "worker-4", 20, 2),
    ],
    { maintenance: true, systems: true },
  ),
  "unseen-power-on": lasting(
    7,
    [
      allSleep,
      happening(320, "presses its button", "gpu-4"),
      happening(320, "presses its button", "gpu-5"),
      happening(325, "wake", "gpu-3"),
    ],
    pool,
  ),
  "stale-ready": lasting(
    5,
    [
      ...["gpu-3", "gpu-4", "gpu-5"].map((name) => happening(60, "sleep", name)),
      happening(200, "hangs", "gpu-1"),
      happening(201, "sleep", "gpu-2"),
    ],
    { ...pool, capacity: { min: 1 } },
  ),
  "just-touched": lasting(
    6,
    [allSleep, happening(300, "wake", "gpu-1"), after(/intent "power on"/, happening(0, "a sleeper is opened", "gpu-1"))],
    pool,
  ),
  "new-power-failure": lasting(6, [allSleep, happening(305, "mains fails", "gpu-1", 600), happening(306, "wake", "gpu-1")], {
    ...pool,
    capacity: { min: 0, ups: true },
  }),
  "chat-down": lasting(17, [happening(100, "messages fail", "worker-1", hour, 1), happening(120, "loses power", "cp-1")], { phones: true }),
  "orphaned-message": lasting(
    52,
    [happening(120, "loses power", "worker-1", 600, 1), after(/message 0 arrives/, happening(0, "a worker dies", "worker-1"))],
    { phones: true },
  ),

  // Intended behaviour
  excluded: lasting(12, [happening(120, "off", "worker-1")]),
  "cordoned-restarts": lasting(
    102,
    [happening(110, "cordon", "worker-1", 3 * hour), happening(120, "keeps restarting", "worker-1", hour)],
    withOperator(),
  ),
  "known-off": lasting(
    32,
    [
      happening(120, "a worker dies", "worker-1", 200),
      happening(130, "loses power", "worker-1"),
      happening(200, "deletes its Node", "worker-1"),
      happening(321, "attest", "worker-1"),
    ],
    withOperator(),
  ),
  "repairs-in-turn": lasting(
    187,
    workers(7).map((name) => happening(120, "flaps", name, hour, 1)),
    withOperator(),
  ),
  "several-outlets": lasting(20, [happening(120, "keeps a startup taint", "worker-1", hour, 1)], {
    ...withOperator("power-cycle"),
    outlets: true,
  }),
  "ignored-request": lasting(8, [happening(110, "its BMC forgets", "worker-1"), happening(120, "hangs", "worker-1")], withOperator()),
  "shared-gpu-fault": lasting(
    440,
    [
      happening(120, "a GPU keeps failing", "worker-1"),
      happening(2000, "a GPU fails", "worker-2"),
      ...[3900, 25_440].map((at) => happening(at, "approve", "worker-1")),
    ],
    {
      gpus: true,
      machines: 5,
    },
  ),
  "cut-restarting": lasting(9, [happening(300, "panics and restarts", "worker-3")], { fastPaths: true, restarts: true, pace: "leases" }),
  "old-failure": lasting(115, [
    ...workers(2).flatMap((name, index) => [
      happening(110 + 900 * index, "does not boot", name, 3 * hour),
      happening(120 + 900 * index, "hangs", name),
    ]),
    happening(5800, "freeze", "worker-3", 600),
    happening(5810, "hangs", "worker-3"),
  ]),
  "powered-off": lasting(18, [...workers(3).map((name) => happening(120, "loses power", name)), happening(600, "hangs", "worker-4")]),
  "down-on-request": lasting(15, [
    ...workers(3).map((name) => happening(120, "hangs", name)),
    ...workers(3).map((name) => happening(125, "cycle", name)),
    happening(600, "hangs", "worker-4"),
  ]),
  "first-on-hold": lasting(7, [
    happening(120, "hangs", "worker-3"),
    happening(130, "hangs", "worker-4"),
    after(forceOff, happening(1, "hold", "worker-3", hour)),
  ]),
  "one-recovered": lasting(
    7,
    ["worker-1", "worker-3", "worker-8"].map((name) => happening(120, "hangs", name)),
    { machines: 25 },
  ),
  "retired-but-requested": lasting(7, [
    happening(60, "retire", "worker-1"),
    happening(90, "on", "worker-1"),
    happening(200, "hangs", "worker-1"),
  ]),
  "labels-while-off": lasting(
    6,
    [
      happening(60, "off --hard", "worker-1"),
      happening(100, "deletes its Node", "worker-1"),
      happening(120, "presses its button", "worker-1"),
      happening(300, "NVSentinel insists", "worker-1"),
    ],
    { gpus: true, machines: 4, settles: true },
  ),
  "no-clean-shutdown": lasting(10, [happening(120, "its runtime hangs", "worker-1", hour, 1)], {
    ...withOperator("power-cycle"),
    outlets: true,
  }),
  "already-down": lasting(
    12,
    [
      happening(100, "does not boot", "worker-1", hour),
      happening(120, "cycle", "worker-1"),
      happening(200, "loses power", "worker-2"),
      happening(300, "rebuild, agreed", "worker-2", 20, 2),
    ],
    { maintenance: true },
  ),
  "another-kind": lasting(10, [allSleep, happening(300, "a workload needs a larger kind of machine", "gpu-1", hour)], pool),
  "wake-undone": lasting(
    10,
    [
      allSleep,
      happening(300, "a workload never schedules", "gpu-1", hour),
      after(/wake \w+: finished ok/, happening(10, "sleep", "gpu-1")),
    ],
    pool,
  ),
  "inconclusive-wake": lasting(
    10,
    [allSleep, happening(300, "a workload never schedules", "gpu-1", hour), after(/wake \w+: finished ok/, happening(5, "hangs", "gpu-1"))],
    pool,
  ),
  "other-demand": lasting(
    13,
    [
      allSleep,
      happening(299, "its BMC is slow", "gpu-1", 60),
      happening(300, "a workload comes", "gpu-1", 90),
      happening(303, "freeze", "gpu-1", 400),
      happening(400, "machines are requested", "gpu-1", hour),
    ],
    pool,
  ),
  "restart-over-limit": lasting(3, [happening(120, "cycle --hard", "gpu-1")], pool),
  // The last check comes 131 minutes after the repairs.
  "scaling-at-the-end": lasting(
    2,
    [allSleep, after(/everything that was broken is repaired/, happening(131 * 60 - 20, "a workload comes", "gpu-1", hour))],
    { ...pool, settles: true },
  ),
  "already-answered": lasting(
    47,
    [happening(120, "loses power", "cp-1"), after(/arrives as urgent/, happening(30, "hold", "cp-1", hour))],
    { phones: true },
  ),
  "follow-up-message": lasting(
    42,
    [...workers(7), ...workers(7), ...workers(3)].flatMap((name, index) => [
      happening(60 + 150 * index, "drill", name),
      happening(120 + 150 * index, "approve", name),
    ]),
    { phones: true },
  ),
};
