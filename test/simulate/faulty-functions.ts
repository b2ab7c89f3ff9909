import * as lo from "#functions/mod.ts";
import type { Kind } from "./happenings.ts";

const forEver = (): Promise<never> => new Promise(() => undefined);
const onMachine = (id: string) => ({ id, apiVersion: 2, on: lo.defineMachineEvent(id) }) as const;
const withCordon = { uses: ["inventory", "power", "cluster", "talos"], acts: ["cordon", "force-off", "power-on"], aim: "on" } as const;
const rounds = 6;

/**
 * Functions of a site that have bugs. Each handles the event of its own name. They run without their child process, so they avoid what only
 * that can contain: a hang outside a step, and an unhandled rejection.
 */
export const faultyFunctions = [
  lo.defineFunction(onMachine("throws"), async ({ step }) => {
    await step.run("look it up", () => Promise.reject(new TypeError("a property of undefined was read")));
  }),
  lo.defineFunction({ ...onMachine("throws-after-cordon"), ...withCordon }, async ({ event, step, ports }) => {
    await lo.takeOutOfService(event.data.machine, step, ports, false);
    throw new TypeError("a property of undefined was read");
  }),
  lo.defineFunction({ ...onMachine("throws-after-off"), ...withCordon }, async ({ event, step, ports }) => {
    await lo.takeOutOfService(event.data.machine, step, ports, false);
    await step.act("power off", lo.forceOff(event.data.machine, ports));
    throw new TypeError("a property of undefined was read");
  }),
  lo.defineFunction({ ...onMachine("hangs-with-claim"), ...withCordon }, async ({ step }) => {
    await step.until("another system answers", async () => false, { every: "1m", within: "50m" });
  }),
  lo.defineFunction({ ...onMachine("hangs-after-cordon"), ...withCordon }, async ({ event, step, ports }) => {
    await lo.takeOutOfService(event.data.machine, step, ports, false);
    await step.run("ask another system", forEver);
  }),
  lo.defineFunction(onMachine("forgets-await"), async ({ event, step }) => {
    for (const name of ["restart", "restart again"]) step.restart(name, event.data.machine).catch(() => undefined);
  }),
  lo.defineFunction({ ...onMachine("restarts-again"), timeout: "3h" }, async ({ event, step }) => {
    for (let round = 1; round <= rounds; round += 1) await step.restart(`restart ${round}`, event.data.machine);
  }),
  lo.defineFunction({ ...onMachine("restarts-pool"), uses: ["inventory"], timeout: "3h" }, async ({ event, step, ports }) => {
    const { pool } = ports.inventory.machine(event.data.machine);
    for (let round = 1; round <= rounds; round += 1) {
      for (const { name } of ports.inventory.machines().filter((machine) => machine.pool === pool))
        await step.emit(`restart ${name}, round ${round}`, lo.powerCycle, { machine: name, onlyIfOn: true });
      await step.sleep(`pause ${round}`, "10m");
    }
  }),
];

const idOf = (nth: number): string => faultyFunctions[nth % faultyFunctions.length]?.id ?? "";

/** Needs a history with `ownFunctions`. */
export const inFaultyFunctions = {
  "a faulty function is called": {
    weight: 3,
    happen: ({ send }, { machine, nth }) => send(idOf(nth), { machine }, { external: true }),
    tell: ({ machine, nth }) => `a sensor calls the function ${idOf(nth)} for ${machine}`,
  },
} satisfies Record<string, Kind>;
