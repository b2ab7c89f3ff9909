import { defineEvent, defineFunction, z } from "#functions/mod.ts";
import { functionProblems } from "#functions/monitoring/supervision/problems.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { rack, startRig } from "../../rig.ts";

const eventOf = (type: string) =>
  defineEvent(type, { origin: "external", schema: z.object({ machine: z.string() }), key: (data) => data.machine });
export const ping = eventOf("ping");
export const pong = eventOf("pong");
export const machine = "gpu-02";

export const own = (id: string, on, handler, more = {}) =>
  defineFunction({ id, apiVersion: 2, on, uses: [], timeout: "1h", ...more }, handler);

/** A function that emits `to` for its event's machine. */
export const forward = (id: string, on, to, more = {}) =>
  own(id, on, ({ event, step }) => step.emit("forward", to, { machine: event.data.machine }), more);

/** A rig with these functions. Each machine may be restarted twice, and the fleet four times. */
export async function startWith(functions, options = {}) {
  const rig = await startRig({
    machines: rack,
    functions: [nodeLost, powerCycle, powerOff, ...functions],
    budget: { perMachine: ["2/6h"] },
    ...options,
  });
  const alert = (name = machine, type = "ping") => rig.say(type, { machine: name }, { origin: "external" });
  return {
    ...rig,
    alert,
    problems: functionProblems(rig.runtime),
    restarts: (name = machine) => rig.world.machine(name).did.on,
    asProgram: async (type: string, data: object) =>
      (await rig.worker.accept({ type, data, origin: "operator", source: "test", actor: "ci", isProgram: true })).runs[0],
    async repeat(times: number, send = () => alert(), everyMinutes = 6) {
      for (let sent = 0; sent < times; sent++) {
        await send();
        await rig.pass(everyMinutes);
      }
    },
  };
}
