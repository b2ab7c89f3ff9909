import { DeviceError, restartedBy, restartedOtherwise } from "#events";
import type { Ports, PublicPorts } from "../define/define.ts";
import { askOs, askPowerAgain, askUptimeMs, type BootSeen, type ByPower } from "../probes/start.ts";
import { givesSign } from "./alive.ts";

/** Says who has restarted a machine since the request was made; `undefined` if nobody has. */
export type StartedSince = (signal: AbortSignal) => Promise<string | undefined>;

/**
 * Any restart after the request fulfils a power cycle, whether by another run, by the machine itself, or by somebody who pressed its
 * button. Otherwise one hang would lead to two power cycles. Other requests need more than a restart: an upgrade checks the running
 * version, a drill takes measurements, and a rebuild asks for approval first.
 *
 * @param order the position of the request among all events, and what was known of the machine's boot at that time
 */
export function startedSince(machine: string, order: BootSeen & { readonly position: number }, ports: Ports): StartedSince {
  let then: BootSeen = order;
  return async (signal) => {
    const last = await ports.history.started(machine);
    if (last && last.position >= order.position) return restartedBy(last.run, machine);
    // When the request was made, the run `last` had already powered the machine on and was waiting for its return.
    const byRun = last?.ended !== undefined && last.ended >= order.position ? restartedBy(last.run, machine) : undefined;
    if (byRun && order.bootId === null && (await givesSign(machine, ports, signal))) return byRun;
    const power = then.power && (await askPowerAgain(machine, then.power, ports, signal));
    // A slow BMC misses the short reading at the time of the request, so its first answer is compared with later ones.
    if (power && then.power?.lastReset === null) then = { ...then, power: { ...then.power, lastReset: power.lastReset } };
    return (await showsStart(machine, then, power, ports, signal)) ? (byRun ?? restartedOtherwise(machine)) : undefined;
  };
}

/** Probing a hung machine takes seconds, so the probe is not repeated sooner than this. No boot is that short. */
const askAgainMs = 10_000;

/**
 * Extends the restart check `known` with the machine's uptime, for the first check in a run. If Lightsout was down when the request was
 * made, the boot id that it recorded may already be the new one, and only the uptime shows the restart.
 */
export const orUpSince =
  (known: StartedSince, machine: string, position: number, ports: Ports): StartedSince =>
  async (signal) => {
    const found = await known(signal);
    const agoMs = (await ports.history.eventAgo(position)) ?? 0;
    const uptimeMs = found === undefined && agoMs >= askAgainMs ? await askUptimeMs(machine, ports, signal) : null;
    return uptimeMs !== null && uptimeMs < agoMs ? restartedOtherwise(machine) : found;
  };

/** Whether the Node, Talos, the BMC or a sign of life shows a start since `then`. A boot id from the machine itself overrules the others. */
async function showsStart(
  machine: string,
  then: BootSeen,
  power: ByPower | undefined,
  ports: Ports,
  signal: AbortSignal,
): Promise<boolean> {
  const known = [then.bootId, then.os?.bootId, then.os?.lastSeen].filter((id) => typeof id === "string");
  const isNew = (id: string) => known.length > 0 && !known.includes(id);
  const node = await nodeIfReachable(machine, ports, signal);
  if (node && isNew(node.bootID)) return true;
  const byPower = then.power !== undefined && power !== undefined && wasStarted(then.power, power);
  const isFresh = then.os !== undefined && ports.history.now() - then.os.at < askAgainMs;
  // The boot id of a Node is out of date only while its machine boots, and only the BMC shows such a boot.
  if (!byPower && (isFresh || (node && then.bootId !== null))) return false;
  const os = await askOs(machine, ports, signal);
  if (os.bootId !== null && known.length > 0) return isNew(os.bootId);
  const isSameBoot = node?.ready === "true" && known.includes(node.bootID);
  // Without a boot id, a machine that was only disconnected from the network looks like one that has restarted. That is acceptable, because
  // the reason for the request is gone in both cases.
  return byPower || (then.os?.answers === false && os.answers === true && !isSameBoot);
}

const wasStarted = (then: ByPower, now: ByPower): boolean =>
  now.state === "on" && (then.state === "off" || (then.lastReset !== null && now.lastReset !== null && then.lastReset !== now.lastReset));

/**
 * Returns a restart check for a machine that was off earlier in the run and is on now. Being on proves a restart, long before the Node
 * shows the new boot id, so the check always reports one. `known` is asked only to name who restarted the machine.
 */
export const onSince =
  (known: StartedSince, machine: string): StartedSince =>
  async (signal) =>
    (await known(signal)) ?? restartedOtherwise(machine);

/** A machine's Node; `undefined` if there is none or the cluster does not answer. */
export async function nodeIfReachable(machine: string, { cluster }: Pick<PublicPorts, "cluster">, signal: AbortSignal) {
  try {
    return await cluster.node(machine, signal);
  } catch (error) {
    if (error instanceof DeviceError) return undefined;
    throw error;
  }
}
