import * as lo from "#functions/mod.ts";
import { faultyFunctions } from "./faulty-functions.ts";
import type { Kind } from "./happenings.ts";
import { isOwnRestart, type requestInvariants } from "./invariants.ts";
import type { Sent } from "./observed.ts";
import { ago } from "./story.ts";

/** The two functions of the manual, and some with bugs. */
export const ownFunctions = [
  ...faultyFunctions,
  lo.defineFunction(
    { id: "nic-stuck", apiVersion: 2, on: lo.defineMachineEvent("nic-stuck"), skipIfRunning: true },
    async ({ event, step }) => {
      await step.restart("restart", event.data.machine);
    },
  ),
  lo.defineFunction(
    {
      id: "cold-boot",
      apiVersion: 2,
      on: lo.defineMachineEvent("cold-boot"),
      uses: ["inventory", "power", "cluster", "talos"],
      acts: ["cordon", "force-off", "power-on"],
      aim: "on",
    },
    async ({ event, step, ports }) => {
      const { machine } = event.data;
      const bootId = await step.read("note its boot id", async (signal) => (await ports.cluster.node(machine, signal))?.bootID ?? null);
      await lo.takeOutOfService(machine, step, ports, false);
      await step.act("power off", lo.forceOff(machine, ports));
      await step.sleep("let it discharge", "1m");
      await step.act("power on", lo.powerOn(machine, ports));
      await lo.proveReturned(machine, step, ports, bootId);
      await lo.uncordon(machine, step, ports);
    },
  ),
];

const eventOf = (nth: number): string => (nth % 2 === 0 ? "cold-boot" : "nic-stuck");

/** Needs a history with `ownFunctions`. */
export const bySensors = {
  "a sensor calls a function": {
    weight: 0,
    happen({ later, send }, { machine, nth }) {
      for (const seconds of [0, 1, 2]) later(seconds, () => send(eventOf(nth), { machine }, { external: true }));
    },
    tell: ({ machine, nth }) => `a sensor sends ${eventOf(nth)} for ${machine}, three times`,
  },
} satisfies Record<string, Kind>;

/** @param maxUnavailable that of the site */
export const ownFunctionInvariants = (maxUnavailable = 1): typeof requestInvariants => ({
  "a site's function restarts no machine that has restarted since its event"(sent, { observed }) {
    const run = observed.runs.get(sent.run);
    if (!run || !isOwnRestart(sent, observed) || sent.boot === run.boot) return undefined;
    if ((observed.lastFaultAt.get(sent.machine) ?? 0) > run.asked) return undefined;
    return `${sent.machine} is cut for an event of ${ago(sent.at - run.asked)} ago, and has restarted since`;
  },

  "restarts by a site's functions take turns"(sent, { observed, world }) {
    if (!isOwnRestart(sent, observed)) return undefined;
    const isRestarting = (other: Sent): boolean =>
      other.machine !== sent.machine &&
      isOwnRestart(other, observed) &&
      observed.runs.get(other.run)?.ended === undefined &&
      !world.machine(other.machine).isReady();
    const away = new Set(observed.sent.filter(isRestarting).map(({ machine }) => machine));
    return away.size < maxUnavailable ? undefined : `${sent.machine} goes down while ${[...away].join(", ")} is restarting`;
  },

  "a site's functions keep to their budget"(sent, { observed }) {
    if (!isOwnRestart(sent, observed)) return undefined;
    // A run reserves before its drain, so the day is taken an hour shorter.
    const inDay = observed.sent.filter((one) => one.at > sent.at - 23 * 3_600_000 && isOwnRestart(one, observed));
    const { size } = new Set(inDay.map(({ run }) => run));
    return size > observed.fleetBudget ? `${sent.machine} is restart ${size} of the site's functions in a day` : undefined;
  },
});
