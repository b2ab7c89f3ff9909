import { powerOffRequested, powerOnRequested, sleepRequested, wakeRequested } from "#events";
import type { Kind } from "./happenings.ts";
import type { requestInvariants } from "./invariants.ts";
import type { Scene } from "./scene.ts";

const everySeconds = 10;

/** Runs `work` as soon as `isSo`, unless that takes more than five minutes. */
function when(scene: Scene, isSo: () => boolean, work: () => void, seconds = 300): void {
  if (scene.isRepaired || seconds < 0) return;
  if (isSo()) work();
  else scene.later(everySeconds, () => when(scene, isSo, work, seconds - everySeconds));
}

/** How the machine is started again, by `nth`. */
const starts = ["an order", "its button, and then an order"] as const;

/** People who shut a machine down themselves. */
export const atTheConsole = {
  "types poweroff soon after a start": {
    weight: 1,
    happen(scene, { machine, nth }) {
      const { later, observed, send, world } = scene;
      const box = world.machine(machine);
      const sleeps = box.facts.pool === "gpu";
      const poweroff = (): void => {
        if (scene.isRepaired || !box.isReady()) return;
        observed.failed(machine);
        observed.shutDownByHand.set(machine, box.kernel());
        box.shutDown();
      };
      const start = (): void => {
        if (scene.isRepaired) return;
        if (starts[nth % 2] !== "an order") box.press("on");
        later(everySeconds, () => send((sleeps ? wakeRequested : powerOnRequested).type, { machine }));
        when(scene, box.isReady, () => later(90, poweroff));
      };
      if (sleeps) send(sleepRequested.type, { machine, drain: true });
      else send(powerOffRequested.type, { machine });
      const isOff = (): boolean => box.power() === "off";
      when(scene, isOff, () => later(60, start));
    },
    tell: ({ machine, nth }) =>
      `${machine} is ordered off, and started by ${starts[nth % 2]}; when it serves, somebody types poweroff on it`,
  },
} satisfies Record<string, Kind>;

export const poweroffInvariants: typeof requestInvariants = {
  "no recovery switches on what a person has shut down, unless somebody agrees"(
    { function: name, machine, run, verb },
    { observed, world },
  ) {
    if (name !== "node-lost" || verb !== "power-on" || observed.shutDownByHand.get(machine) !== world.machine(machine).kernel())
      return undefined;
    const isAgreed = observed.runs.get(run)?.yes.some((question) => question.includes("somebody may be working on it"));
    return isAgreed ? undefined : `${machine} was shut down by hand, and is switched on without the question`;
  },
};
