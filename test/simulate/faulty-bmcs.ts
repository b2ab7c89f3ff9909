import { forAWhile, forDuration } from "./faults.ts";
import type { Kind } from "./happenings.ts";

/** By then Lightsout has read the BMC, and has compared its answer with the lease. */
export const exposedAfterSeconds = 12 * 60;
const watchSeconds = 5;

/** BMCs that answer, and refuse or lie. */
export const inFaultyBmcs = {
  "its BMC is busy": {
    weight: 1,
    happen({ clock, world }, { lasts, machine }) {
      world.machine(machine).bmc.busyUntil = clock.mono() + 1000 * lasts;
    },
    tell: (happening) => `the BMC of ${happening.machine} refuses every request as busy ${forDuration(happening)}`,
  },
  "its BMC is busy after each request": forAWhile(2, "has a BMC that is busy for 40 s after each request", ({ world }, machine, on) => {
    world.machine(machine).bmc.busyAfterMs = on ? 40_000 : undefined;
  }),
  "its BMC lies": {
    weight: 2,
    happen({ later, observed, processes, world }, { lasts, machine }) {
      const { bmc, facts, isReady, node, reports } = world.machine(machine);
      const instances = () => processes.map(({ state }) => state).join();
      const before = instances();
      const canBeExposed = () => reports() && node.exists && world.api.reachable && !bmc.silent && instances() === before;
      if (facts.bmc?.kind !== "redfish" || bmc.reads || !isReady() || !before.includes("up") || !canBeExposed()) return;
      bmc.reads = { state: "off", raw: "Off" };
      const begunAt = observed.now();
      observed.liedAt.set(machine, begunAt);
      const watch = (): void => {
        const seconds = (observed.now() - begunAt) / 1000;
        // A lie that nothing could expose fools every check, which is a documented limit. So such a lie ends.
        if (seconds >= lasts || (seconds < exposedAfterSeconds && !canBeExposed())) bmc.reads = undefined;
        else later(seconds < exposedAfterSeconds ? watchSeconds : lasts - seconds, watch);
      };
      watch();
    },
    tell: (happening) => `if ${happening.machine} serves: its BMC reports Off ${forDuration(happening)}, whatever its power`,
  },
} satisfies Record<string, Kind>;
