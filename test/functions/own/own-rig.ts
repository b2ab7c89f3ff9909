import { encode } from "#adapters/nats/log.ts";
import { builtinFunctions } from "#functions/builtin.ts";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { rack, startRig } from "../rig.ts";

export const machine = "gpu-02";
export const version = "v1.14.0";

/** A site's function on the event of its name. */
export const own = (id, handler, options = {}) => defineFunction({ id, apiVersion: 2, on: defineMachineEvent(id), ...options }, handler);

/** A rig with all runbooks and these functions. `send` starts the first of them, as an alert would. */
export async function startOwn(functions, options = {}) {
  const rig = await startRig({ machines: rack.slice(0, 3), functions: [...builtinFunctions, ...functions], ...options });
  const send = () => rig.say(functions[0].on.type, { machine }, { origin: "external" });
  const open = async (id) => {
    const find = async () => (await rig.worker.runs.open()).find((run) => run.function === id)?.run;
    await rig.until(`${id} has a run`, find);
    return await find();
  };
  const problems = async () => (await rig.entries()).filter(({ severity }) => severity !== "news");
  return { rig, box: rig.world.machine(machine), send, open, problems };
}

/** Makes a store refuse large records, as NATS does. */
export function limitRecords({ log }, bytes) {
  const { append } = log;
  const link = { where: "nats", nc: { info: { max_payload: bytes } } };
  log.append = async (stream, subject, data, options) => {
    encode(link, subject, data);
    return append(stream, subject, data, options);
  };
}
