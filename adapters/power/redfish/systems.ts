import { DeviceError, sameUuid } from "#events";
import { at, type Fields, text } from "../fields.ts";
import { type Client, isRefusal } from "./client.ts";
import { contradiction, type Expected, hasIdentity } from "./identity.ts";
import { optional } from "./optional.ts";
import { idOf } from "./paths.ts";

/** The machine's system among those of its BMC. */
export interface Picked {
  readonly path: string;
  readonly body: Fields;
  /** The paths of the BMC's other machines. A system that cannot be reset, such as a board with GPUs, is a part and no machine. */
  readonly others: readonly string[];
  /** The other nodes of its blade; of a BMC with more systems than a blade has, those that are listed next to this one. */
  readonly neighbours: readonly Fields[];
}

const canBeReset = (system: Fields): boolean => at(system, "Actions", "#ComputerSystem.Reset", "target") !== undefined;

/** Most systems to name in a message, and to read in search of the only machine. */
const fewSystems = 21;
/** Most nodes of a blade. They come in any order: a Cray EX4252 lists 3, 1, 2, 0, and its nodes 2 and 3 share a serial. */
const maxNodes = 8;

/** Picks the machine's system. Of several: the one that is named, else the one with the expected identity, else the only machine. */
export async function pickSystem(client: Client, paths: readonly string[], expect: Expected, signal?: AbortSignal): Promise<Picked> {
  const bodies = new Map<string, Fields>();
  const isMachine = (path: string): boolean => {
    const body = bodies.get(path);
    return body === undefined || canBeReset(body);
  };
  // A board with GPUs is busy while it starts. A serial may be that of the busy system too, so it decides nothing until then.
  const read = optional(client, signal, { skipBusy: (expect.uuid ?? expect.system) !== undefined });
  const readAll = async (some: readonly string[]): Promise<void> => {
    for (const path of some.filter((one) => !bodies.has(one))) {
      const body = await read.one(path);
      // A system that cannot be read may be a machine.
      if (Object.keys(body).length > 0) bodies.set(path, body);
    }
  };
  const idsOf = (some: readonly string[]): string => some.slice(0, fewSystems).map(idOf).join(", ");
  const correct = `Set this machine's uuid or serial in lightsout.yaml to what its BMC reports${paths.length > 0 ? `, or bmc.system to one of ${idsOf(paths)}` : ""}`;
  const refuse = (why: string, hint = correct): DeviceError =>
    new DeviceError("LO_BMC_IDENTITY", { target: client.machine, operation: "discovery", effect: "none" }, why, { hint });

  const choose = async (): Promise<string> => {
    const [first] = expect.system === undefined ? paths : paths.filter((path) => idOf(path) === expect.system);
    if (first === undefined) throw refuse(`the BMC lists no system${expect.system === undefined ? "" : ` ${expect.system}`}`);
    if (paths.length === 1 || expect.system !== undefined) return first;
    if ((expect.uuid ?? expect.serial) === undefined) {
      await readAll(paths.slice(0, fewSystems));
      const machines = paths.filter(isMachine);
      if (machines.length === 1 && machines[0] !== undefined) return machines[0];
      const hint = `Specify one of ${idsOf(machines.length > 0 ? machines : paths)} with lightsout init --system, or in bmc.system`;
      throw refuse(`the BMC has ${paths.length} systems, and none is selected`, hint);
    }
    await readAll(paths);
    const matching = paths.filter((path) => {
      const { matched, why } = contradiction(bodies.get(path) ?? {}, expect);
      return matched > 0 && why === undefined;
    });
    const [match, second] = matching.length > 1 ? matching.filter(isMachine) : matching;
    const busy = read.failures.findLast((error) => !isRefusal(error));
    if (busy !== undefined && !sameUuid(text(bodies.get(match ?? ""), "UUID") ?? "", expect.uuid ?? "")) throw busy;
    if (match !== undefined && second === undefined) return match;
    throw refuse(`${matching.length} of the BMC's ${paths.length} systems have the expected uuid and serial`);
  };

  const path = await choose();
  const body = bodies.get(path) ?? (await client.get(path, signal)).body;
  const index = paths.indexOf(path);
  const near = paths.length <= maxNodes ? paths : paths.slice(Math.max(0, index - 1), index + 2);
  const beside = hasIdentity(body) ? near.filter((one) => one !== path) : [];
  await readAll(beside);
  return {
    path,
    body,
    others: paths.filter((one) => one !== path && isMachine(one)),
    neighbours: beside.filter(isMachine).map((one) => bodies.get(one) ?? {}),
  };
}
