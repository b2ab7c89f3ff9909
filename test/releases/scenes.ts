import { z } from "zod";
import { loadFunctions } from "#config/wire/functions.ts";
import { defineEvent, type Entry, type FunctionSpec } from "#events";
import { defineFunction } from "#functions/shared/define/define.ts";
import { forceOff, powerOn } from "#functions/shared/steps/power.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";

/** A run that a release leaves open. */
interface Scene {
  readonly order: readonly [type: string, data: object];
  /** Nothing of the machine's run is stored from the first entry on for which this holds. Without it, the run waits by itself. */
  readonly diesAt?: (entry: Entry, journal: readonly Entry[]) => boolean;
  /** Nobody answers its question. */
  readonly isUnanswered?: true;
}

export const talos = "v1.14.0";

const isOutcomeOf = (verb: string) => (entry: Entry, journal: readonly Entry[]) =>
  entry.is === "outcome" && journal.some((one) => one.is === "intent" && one.step === entry.step && one.verb === verb);

/** By the machine that the run is about. Stored releases have these scenes, so add new ones and change none. */
export const scenes: Readonly<Record<string, Scene>> = {
  "rebuild-armed": { order: ["rebuild-requested", {}], diesAt: (entry) => entry.is === "intent" && entry.verb === "power-on" },
  "rebuild-installed": { order: ["rebuild-requested", {}], diesAt: isOutcomeOf("configure") },
  "rebuild-asking": { order: ["rebuild-requested", {}], isUnanswered: true },
  "cycle-in-power-on": { order: ["power-cycle", { hard: true }], diesAt: isOutcomeOf("power-on") },
  "cycle-parked": { order: ["power-cycle", { hard: true }] },
  "upgrade-in-reboot": { order: ["upgrade-requested", { version: talos }], diesAt: isOutcomeOf("os-reboot") },
  "rolled-1": { order: ["rollout-requested", { pool: "rolled", version: talos, machine: undefined }], diesAt: isOutcomeOf("os-reboot") },
  "own-function": { order: ["card-hung", {}], diesAt: isOutcomeOf("force-off") },
  unchanged: { order: ["gpu-faults-dismissed", {}], diesAt: (_, journal) => journal.some(({ is }) => is === "done") },
  "lost-asking": { order: ["node-lost", {}], isUnanswered: true },
  "lost-in-cut": { order: ["node-lost", {}], diesAt: isOutcomeOf("force-off") },
};

/** Enough that the lost ones are no storm. */
const bystanders = Array.from({ length: 25 }, (_, index) => `idle-${index + 1}`);

export const machines: readonly FakeMachineOptions[] = [
  { name: "cp-01", role: "control-plane" },
  ...[...Object.keys(scenes), "rolled-2", "switched-off", "drilled", "held", "failed", ...bystanders].map(
    (name): FakeMachineOptions => ({
      name,
      ...(name.startsWith("rolled") && { pool: "rolled" }),
      ...(name.startsWith("lost") && { trust: "ask" }),
    }),
  ),
];

const cardHung = defineEvent("card-hung", { origin: "operator", schema: z.object({ machine: z.string() }), key: (data) => data.machine });

/** A site's own function, which declares no revision. */
const ownFunction = defineFunction(
  { id: "card-hung", on: cardHung, uses: ["power"], acts: ["force-off", "power-on"], aim: "on", timeout: "2h" },
  async ({ event, ports, step }) => {
    const { by } = await step.approve("agree", { ask: "Switch it off and on?", plan: event.data, within: "24h" });
    await step.act("off", forceOff(event.data.machine, ports));
    await step.sleep("rest", "30s");
    await step.act("on", powerOn(event.data.machine, ports));
    return `cycled for ${by}`;
  },
);

/** A budget that so many runs do not use up. */
export const budget = { fleet: "50/24h" } as const;

/** The functions of the site. */
export async function siteFunctions(revise = (spec: FunctionSpec) => spec): Promise<FunctionSpec[]> {
  const builtin = await loadFunctions(undefined);
  return [...builtin.map(revise), ownFunction];
}

/** What a release has left besides its store. */
export interface Left {
  /** When its process died. */
  readonly at: number;
  /** How many records each stream has, and how many entries each bucket. */
  readonly counts: Readonly<Record<string, number>>;
  /** The machines that differ from new ones. */
  readonly machines: Readonly<Record<string, MachineLeft>>;
}

export interface MachineLeft {
  readonly power: "on" | "off";
  readonly hangs: boolean;
  readonly boot: string;
  readonly node: object;
  readonly override: object;
  readonly system: object;
}
