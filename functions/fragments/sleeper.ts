import { isAsleep, type Step } from "#events";
import type { Ports } from "../define.ts";
import type { Sleep } from "../scaling/records.ts";
import type { Running } from "./talos.ts";

type Scaling = Pick<Ports, "capacity" | "inventory" | "policy">;

/** Whether the machine's pool scales. Only then do functions have steps for sleep. */
export const scales = (machine: string, { inventory, policy }: Omit<Scaling, "capacity">): boolean =>
  policy.scale.size > 0 && policy.scale.has(inventory.machine(machine).pool);

/** What was saved of a machine that has not served since it fell asleep, even if a person wants it off by now. */
export const savedOf = async (machine: string, ports: Scaling): Promise<Sleep | undefined> =>
  scales(machine, ports) ? (await ports.capacity.of(machine)).learned.sleep : undefined;

/** What was saved of a machine that sleeps or is waking; `null` for any other. */
export async function sleepNow(machine: string, ports: Scaling): Promise<Sleep | null> {
  if (!scales(machine, ports)) return null;
  const { entry, learned } = await ports.capacity.of(machine);
  return (isAsleep(entry) && learned.sleep) || null;
}

/** Like `sleepNow`, as a step. */
export const noteSleep = async (machine: string, step: Step, ports: Scaling): Promise<Sleep | null> =>
  scales(machine, ports) ? step.read("see whether it sleeps", () => sleepNow(machine, ports), { brief: true }) : null;

/** What a sleeper ran when it last served; `null` if its Talos could not be asked. */
export const ranBefore = ({ bootId, system }: Sleep): Running | null =>
  system && { ...system, bootId, pending: false, stage: "running", ready: true };
