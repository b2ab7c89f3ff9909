import type { LogEntry } from "#adapters/power/port.ts";
import { DeviceError, isAsleep, type Step, UnsupportedError } from "#events";
import type { Ports } from "../define/define.ts";
import type { Sleep } from "../records/scaling.ts";
import type { Running } from "./talos.ts";

/** Whether the machine's pool is autoscaled. Only then do functions run their steps for sleeping machines. */
export const scales = (machine: string, { inventory, policy }: Ports): boolean =>
  policy.scale.size > 0 && policy.scale.has(inventory.machine(machine).pool);

/** The saved sleep record of a machine that has not been in service since it went to sleep, even if an operator now wants it off. */
export const savedSleepOf = async (machine: string, ports: Ports): Promise<Sleep | undefined> =>
  scales(machine, ports) ? (await ports.capacity.of(machine)).learned.sleep : undefined;

/** The saved sleep record of a machine that is asleep or waking; `null` for any other. */
export async function sleepNow(machine: string, ports: Ports): Promise<Sleep | null> {
  if (!scales(machine, ports)) return null;
  const { entry, learned } = await ports.capacity.of(machine);
  return (isAsleep(entry) && learned.sleep) || null;
}

/** Like `sleepNow`, as a step. */
export const noteSleep = async (machine: string, step: Step, ports: Ports): Promise<Sleep | null> =>
  scales(machine, ports) ? step.read("see whether it sleeps", () => sleepNow(machine, ports), { brief: true }) : null;

/** The system that a sleeping machine ran before it went to sleep; `null` if its Talos could not be read then. */
export const systemBeforeSleep = ({ bootId, system }: Sleep): Running | null =>
  system && { ...system, bootId, pending: false, stage: "running", ready: true };

/**
 * The entries of the BMC's log about the power supply, power-ons, the power button and an opened chassis. Empty for a BMC without a log.
 */
export async function disturbancesOf(machine: string, { power }: Ports, signal: AbortSignal): Promise<LogEntry[]> {
  try {
    const log = await power.of(machine).eventLog({}, signal);
    return log.filter(({ opened, power }) => opened || (power !== undefined && power !== "turned-off"));
  } catch (error) {
    if (error instanceof UnsupportedError) return [];
    throw error;
  }
}

export const lineOf = ({ at, message }: LogEntry): string => (at === undefined ? message : `${at} ${message}`);

/**
 * Restores the Node of a sleeping machine that an operator powers on. Does not wait for an unreachable cluster, because the scaler restores
 * the labels and taints later.
 */
export async function restoreIfAsleep(machine: string, step: Step, ports: Ports) {
  if (!scales(machine, ports)) return;
  const saved = await step.read("see whether it slept", async () => (await savedSleepOf(machine, ports))?.node ?? null);
  if (!saved) return;
  const restore = (signal: AbortSignal) =>
    ports.scheduling.restoreNode(machine, saved, signal).catch((error: unknown) => {
      if (!(error instanceof DeviceError)) throw error;
    });
  await step.run("restore its Node", restore, { guarded: true });
}
