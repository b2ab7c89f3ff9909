import { hourMs } from "#events";
import type { FakeMachine, FakeWorld } from "#functions/testing/mod.ts";
import { forDuration } from "./faults.ts";
import type { Kind } from "./happenings.ts";
import { type requestInvariants, takesAway } from "./invariants.ts";
import { plugIn, unplug } from "./slow-bmcs.ts";
import { ago } from "./story.ts";

export const noBootIsCut = "no recovery cuts a machine within its boot time after a start";

/** Longer than the shortest grace period, also without the API. */
const slowBootMs = 150_000;
/** A slow BMC needs this long for the last reading and the request that follows it. */
const lastReadingMs = 5000;
/** After this many starts, a machine is in a boot loop. */
const maxStarts = 5;

/** Makes Nodes and BMCs date failures and resets. With `areSlow`, machines outside a pool boot slowly. Call this before the drills. */
export function prepareStarts(world: FakeWorld, areSlow: boolean): void {
  world.api.datesUnknownNodes = true;
  for (const { bmc, facts, host } of world.machines()) {
    bmc.reportsResets = true;
    if (areSlow && facts.pool !== "gpu") host.bootMs = slowBootMs;
  }
}

const isHit = ({ facts, name }: FakeMachine, nth: number): boolean =>
  nth % 2 === 0 ? facts.pool !== "gpu" : name === "cp-1" || name === "cp-2";

export const withStarts = {
  "a blackout": {
    weight: 0,
    happen({ hardwareOf, later, observed, world }, { lasts, nth }) {
      for (const box of world.machines().filter((one) => isHit(one, nth) && one.power() === "on")) {
        observed.failed(box.name);
        unplug(hardwareOf(box.name));
        later(lasts, () => plugIn(hardwareOf(box.name)));
      }
    },
    tell: (happening) => `${happening.nth % 2 === 0 ? "all machines" : "cp-1 and cp-2"} lose their mains ${forDuration(happening)}`,
  },
  "dies for good": {
    weight: 0,
    happen({ observed, world }, { machine }) {
      const box = world.machine(machine);
      observed.failed(machine);
      box.host.neverBoots = true;
      box.hang();
    },
    tell: ({ machine }) => `${machine} hangs, and will not boot again`,
  },
} satisfies Record<string, Kind>;

/** Whether the machine's BMC tells the truth about its starts. */
const showsStarts = ({ bmc, facts }: FakeMachine): boolean =>
  facts.bmc?.kind === "redfish" && bmc.reads === undefined && !bmc.looseLed && !bmc.silent && !bmc.hung;

/** Describes a cut at this time, if it interrupts a boot that the BMC shows. */
export function whyBootIsCut(box: FakeMachine, at: number): string | undefined {
  if (box.power() === "off" || !showsStarts(box)) return undefined;
  const starts = (box.firmwareStarts ?? []).filter((start) => start > Math.min(box.lastUp(), at - hourMs));
  const start = starts.at(-1);
  if (start === undefined || starts.length >= maxStarts || at - start <= lastReadingMs || at - start >= box.host.bootMs) return undefined;
  return `cuts ${box.name} ${ago(at - start)} after its start, and it needs ${box.host.bootMs / 1000} s to boot`;
}

export const startInvariants: typeof requestInvariants = {
  /** An approval does not allow the cut, because it was given for a silent machine. Only an order such as `recover` does. */
  [noBootIsCut]({ at, function: name, machine, verb }, { observed, world }) {
    if (!["node-lost", "control-plane-lost"].includes(name) || !takesAway.has(verb)) return undefined;
    const box = world.machine(machine);
    const why = whyBootIsCut(box, at);
    return why && !observed.except("cut-restarting", box.facts.cutRestarting) ? `${name} ${why}` : undefined;
  },
};
