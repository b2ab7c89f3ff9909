import type { Config } from "#config/schema/schema.ts";
import type { EventStore } from "#events";
import { createEvidence } from "#functions/shared/fleet/loss-evidence.ts";
import type { FakeMachine, FakeWorld } from "#functions/testing/mod.ts";
import { createDice } from "#test/fuzz/mutate.ts";
import type { Happening, Kind } from "./happenings.ts";
import type { History } from "./simulation.ts";

const firstWithFastPaths = 2_000_000;
const workers = ["worker-1", "worker-2", "worker-3"] as const;
/** It boots slowly enough to be cut in its restart. */
const optedIn = "worker-3";

export const withCutRestarting = (config: Config): Config => ({
  ...config,
  machines: config.machines.map((machine) => (machine.name === optedIn ? { ...machine, cutRestarting: true } : machine)),
});

/** Only a machine with a pod that can move is cut early. */
function runStatefulSet(box: FakeMachine): void {
  const name = `db-of-${box.name}`;
  const takesIt = box.facts.pool === "general" && box.isReady() && !box.node.unschedulable;
  if (takesIt && !box.pods.some((pod) => pod.name === name)) box.pods.push({ name, owner: `StatefulSet/${name}` });
}

/** Gives every BMC a calibrated boot signal. Each machine has been seen in a kexec. */
export async function prepareFastPaths(world: FakeWorld, store: EventStore): Promise<void> {
  const evidence = createEvidence(store);
  for (const [index, box] of world.machines().entries()) {
    if (box.facts.bmc?.kind !== "redfish") continue;
    const kexecMs = box.host.bootMs / 2;
    const signal = kexecMs >= 40_000 && box.name !== optedIn ? "stage" : index % 2 ? "log" : "counter";
    box.bmc.bootSignal = { kind: signal, delayMs: 3000 };
    await evidence.change(box.name, () => ({
      calibration: { signal, delayMs: 3000, kexecMs: kexecMs + 10_000, firmware: "", hardware: {} },
    }));
    runStatefulSet(box);
  }
}

export const forFastPaths = {
  "a StatefulSet's pod arrives": {
    weight: 0,
    happen: ({ world }, { machine }) => runStatefulSet(world.machine(machine)),
    tell: ({ machine }) => `a pod of a StatefulSet starts on ${machine}, if that takes pods`,
  },
  "hangs until its watchdog resets it": {
    weight: 0,
    happen({ observed, world }, { machine, nth }) {
      if (!world.machine(machine).isReady()) return;
      observed.failed(machine);
      world.machine(machine).panic((30 + nth) * 1000);
    },
    tell: ({ machine, nth }) => `${machine} hangs, and its watchdog resets it after ${30 + nth} s`,
  },
} satisfies Record<string, Kind>;

const failures = ["hangs", "loses power", "panics and restarts", "hangs until its watchdog resets it"] as const;

/** Calibrates the site's machines, and adds four failures a day under a StatefulSet, with their own dice. */
export function withFastPaths(history: History): History {
  const { days, happenings, machines, seed } = history;
  if (seed < firstWithFastPaths) return history;
  const dice = createDice(seed + 61_000_000);
  const more = Array.from({ length: Math.ceil(4 * days) }).flatMap((): Happening[] => {
    const at = 600 + dice(Math.floor(days * 86_400) - 600);
    const about = { machine: workers[dice(Math.min(workers.length, machines - 3))] ?? optedIn, lasts: 20 + dice(120), nth: dice(64) };
    return [
      { ...about, at: at - 30, what: "a StatefulSet's pod arrives" },
      { ...about, at, what: failures[dice(failures.length)] ?? "hangs" },
    ];
  });
  return { ...history, fastPaths: true, pace: "leases", happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}
