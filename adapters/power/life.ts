import type { Os, Probed } from "../os/port.ts";
import type { DrivenMachine } from "./driver.ts";

/** Asks whether anything on one machine answers. `undefined` if there is no address to ask; that does not mean that it is silent. */
export type Life = (signal?: AbortSignal) => Promise<Probed | undefined>;

/** Asks the machine's kubelet, its Talos and its `alive`, for devices that cannot read the power themselves. */
export const lifeOf =
  ({ alive, name }: DrivenMachine, os: Os | undefined): Life =>
  async (signal) => {
    if (!os) return undefined;
    const [services, own] = await Promise.all([os.signsOfLife(name, signal), alive === undefined ? undefined : os.probe(alive, signal)]);
    const signs = [...services, ...(own ? [{ ...own, service: alive }] : [])];
    const answering = signs.find(({ answered }) => answered);
    if (answering) return { answered: true, seen: `${answering.service} answers` };
    return signs.length === 0 ? undefined : { answered: false, seen: "no sign of life" };
  };
