import type { BootTarget } from "#adapters/power/port.ts";
import { type Act, RefusedError, type Step } from "#events";
import type { Ports } from "../define.ts";
import { disarmEarlier } from "./arm.ts";

type Power = Pick<Ports, "power">;

/** Where the machine boots from next time, once. */
export interface NextBoot {
  readonly target: BootTarget;
  readonly uri?: string;
  /**
   * Returns the evidence that the machine has already booted this way. The override is used up then, so the BMC reads as if none had been
   * set.
   */
  readonly used?: () => Promise<string | undefined>;
}

/** Refuses a machine whose BMC cannot choose the next boot device. */
export async function requireBootOnce(machine: string, ports: Power, signal?: AbortSignal): Promise<void> {
  if ((await ports.power.of(machine).capabilities(signal)).has("boot-once")) return;
  throw new RefusedError(`${machine}: its BMC cannot set the next boot device`, {
    hint: "Put the network first in its firmware's boot order and declare netboot: first",
  });
}

/**
 * Sets the one-time boot override. Some BMCs forget it within a minute, so it is written right before the start that it is for. The port
 * reads it back before it answers, so an answer is proof.
 */
export function bootOnce(machine: string, { target, uri, used }: NextBoot, ports: Power): Act {
  const undo = `lightsout power on ${machine}`;
  let readBack: string | undefined;
  return {
    machine,
    verb: "boot-once",
    // An override that is already set may lead elsewhere, so it is always written.
    before: async (signal) => ({ is: "not-done", seen: `boot override ${(await ports.power.of(machine).bootOverride(signal)).raw}` }),
    async observe(signal) {
      if (readBack !== undefined) return { is: "done", seen: `read back: ${readBack}` };
      const seen = await used?.();
      if (seen !== undefined) return { is: "done", seen };
      const now = await ports.power.of(machine).bootOverride(signal);
      const is = now.target === target && (now.once || target === "none") ? "done" : "not-done";
      return { is, seen: `boot override ${now.raw}` };
    },
    async perform(permit) {
      readBack = (await ports.power.of(machine).bootOnce(permit, target, uri)).answer;
      return readBack;
    },
    settle: "30s",
    undo,
    ...(target === "none" ? {} : { leaves: { kind: "boot-override" as const, machine, undo } }),
  };
}

/**
 * Clears what an earlier run has set for the machine's next start. Otherwise the machine would be reinstalled when it is switched on, or
 * boot something else.
 */
export async function clearNextStart(machine: string, step: Step, ports: Power & Pick<Ports, "inventory" | "netboot">): Promise<void> {
  await disarmEarlier(machine, step, ports);
  if (!step.self.marks.includes("boot-override")) return;
  // A BMC without mains cannot be asked. The mark stays, and people are told of it.
  if (
    ports.inventory.machine(machine).mains &&
    (await step.read("see whether its mains are cut", () => step.left("no-mains") !== undefined))
  )
    return;
  await clearOverride(machine, step, ports);
}

/** Clears an override that is still set after the start it was for. Some BMCs leave it set. */
export async function clearOverride(machine: string, step: Step, ports: Power): Promise<void> {
  const left = await step.read("read its boot override", async (signal) => (await ports.power.of(machine).bootOverride(signal)).target, {
    attempts: 20,
  });
  if (left !== "none") await step.act("take its boot override back", bootOnce(machine, { target: "none" }, ports));
  await step.run("its boot override is gone", () => undefined, { clears: "boot-override" });
}
