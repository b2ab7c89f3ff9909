import { DeviceError } from "#events";
import type { Ports } from "../define.ts";
import { startedAnew } from "../rules/journals.ts";
import { givesSign } from "./alive.ts";

type RestartPorts = Pick<Ports, "cluster" | "history" | "inventory" | "os">;

const byItself = "by itself or by somebody at the machine";

/** Says who has restarted a machine since the order was given; `undefined` if nobody has. */
export type StartedSince = (signal: AbortSignal) => Promise<string | undefined>;

/**
 * Any restart after the order fulfils a power cycle: by another run, by the machine itself, or by somebody who pressed its button.
 * Otherwise one hang would be power-cycled twice. Other orders need more than a restart: an upgrade looks at what runs, a drill measures, a
 * rebuild asks first.
 *
 * @param order its position among all events, and the boot id that the machine had then, if it was known
 */
export function startedSince(machine: string, order: { position: number; bootId: string | null }, ports: RestartPorts): StartedSince {
  return async (signal) => {
    const last = await ports.history.started(machine);
    if (last && last.position >= order.position) return `${startedAnew} by ${last.function} (run ${last.run})`;
    // When the order was given, this run had already switched the machine on and was waiting for its return.
    const byRun =
      last?.ended !== undefined && last.ended >= order.position ? `${startedAnew} by ${last.function} (run ${last.run})` : undefined;
    if (order.bootId === null) return byRun && (await givesSign(machine, ports, signal)) ? byRun : undefined;
    const now = await bootIdNow(machine, ports, signal);
    if (now === null || now === order.bootId) return undefined;
    return byRun ?? `${startedAnew}, ${byItself}`;
  };
}

/**
 * Like `known`, for a machine that was off when it was last checked. Call this only for a machine that is on: being on already proves a
 * restart, long before its Node shows the new boot id.
 */
export const onSince =
  (known: StartedSince): StartedSince =>
  async (signal) =>
    (await known(signal)) ?? `${startedAnew}, ${byItself}`;

/** The boot id that the machine's Node reports; `null` if the cluster does not answer or has no such Node. */
export const bootIdNow = async (machine: string, ports: Pick<Ports, "cluster">, signal: AbortSignal): Promise<string | null> =>
  (await nodeIfReachable(machine, ports, signal))?.bootID ?? null;

/** A machine's Node; `undefined` if there is none or the cluster does not answer. */
export async function nodeIfReachable(machine: string, { cluster }: Pick<Ports, "cluster">, signal: AbortSignal) {
  try {
    return await cluster.node(machine, signal);
  } catch (error) {
    if (error instanceof DeviceError) return undefined;
    throw error;
  }
}
