import { runCancelRequested } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { Kind } from "./happenings.ts";

/** Cancels the machine's runs as soon as `isMet` holds in the next half hour. Only for written histories. */
const cancelWhen = (moment: string, isMet: (box: FakeMachine) => boolean): Kind => ({
  weight: 0,
  happen({ later, send, unfinished, world }, { machine }) {
    const look = async (left: number): Promise<void> => {
      if (!isMet(world.machine(machine))) return left > 0 ? later(1, () => look(left - 1)) : undefined;
      for (const { key, run } of await unfinished()) if (key === machine) send(runCancelRequested.type, { run });
    };
    return look(1800);
  },
  tell: ({ machine }) => `somebody will cancel the runs of ${machine} when ${moment}`,
});

/** Cancellations in the middle of a power cycle. */
export const cancellations = {
  "cancel at its power-on": cancelWhen("it gets a power-on", ({ writes }) => writes.at(-1)?.verb === "power-on"),
  "cancel without mains": cancelWhen("its outlets are off", ({ outlets }) => outlets.every((outlet) => !outlet.isOn())),
} satisfies Record<string, Kind>;
