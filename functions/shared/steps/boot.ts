import type { BootTarget } from "#adapters/power/port.ts";
import { type Act, DeviceError, present, RefusedError, type Step, UnsupportedError } from "#events";
import type { Ports } from "../define/define.ts";
import { disarmEarlier } from "./arm.ts";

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

const bootMethods = {
  http: { target: "http", capability: "boot-http", name: "UEFI HTTP boot" },
  media: { target: "cd", capability: "virtual-media", name: "virtual media" },
} as const;

/** Refuses a machine whose BMC cannot boot it by the declared method. Call it before the machine is taken down. */
export async function requireBootOnce(machine: string, ports: Ports, signal?: AbortSignal): Promise<void> {
  const power = ports.power.of(machine);
  const can = await power.capabilities(signal);
  if (!can.has("boot-once")) {
    throw new RefusedError(`${machine}: its BMC cannot set the next boot device`, {
      hint: "Put the network first in its firmware's boot order and declare netboot: first",
    });
  }
  const way = ports.netboot.way(machine);
  if (way.by !== "http" && way.by !== "media") return;
  const { capability, name, target } = bootMethods[way.by];
  if (!power.checkBoot && !can.has(capability))
    throw new RefusedError(`${machine}: its BMC does not support ${name}`, { hint: "Set talos.netboot: pxe for it" });
  const check = await power.checkBoot?.(target, way.uri, signal).catch((error: unknown) => {
    const isFinal = error instanceof UnsupportedError || (error instanceof DeviceError && error.code === "LO_BMC_REFUSED");
    throw isFinal ? new RefusedError(error.message, present({ hint: error.hint, cause: error })) : error;
  });
  if (way.by === "http" && check?.needsDhcp && !way.isInDhcp) {
    throw new RefusedError(`${machine}: its BMC does not accept a URL for ${name}`, {
      hint: `Configure your DHCP server to offer ${way.uri} and set netboot.httpBootInDhcp: true, or set talos.netboot: pxe`,
    });
  }
}

/**
 * Sets the one-time boot override. Some BMCs forget the override within a minute, so it is written immediately before the boot that needs
 * it. The power port reads the override back before it returns, so a successful call proves that it is set.
 */
export function bootOnce(machine: string, { target, uri, used }: NextBoot, ports: Ports): Act {
  const undo = `lightsout power on ${machine}`;
  let readBack: string | undefined;
  return {
    machine,
    verb: "boot-once",
    // An existing override may point to another boot source, so the override is always written.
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
    // An image and its override take up to four writes, and each is read back.
    timeout: "60s",
    settle: "70s",
    undo,
    ...(target === "none" ? {} : { leaves: { kind: "boot-override" as const, machine, undo } }),
  };
}

/**
 * Clears the network boot permission and the boot override that an earlier run has left. Otherwise the machine would be reinstalled, or
 * boot another system, when it is powered on.
 */
export async function clearNextStart(machine: string, step: Step, ports: Ports): Promise<void> {
  await disarmEarlier(machine, step, ports);
  if (!step.self.marks.includes("boot-override")) return;
  // The BMC cannot be reached while the outlets are off. The cleanup stays pending, and operators are notified of it.
  if (
    ports.inventory.machine(machine).mains &&
    (await step.read("see whether its mains are cut", () => step.left("no-mains") !== undefined))
  )
    return;
  await clearOverride(machine, step, ports);
}

/** Clears an override that is still set after the start it was for. Some BMCs leave it set. Also ejects `image`. */
export async function clearOverride(machine: string, step: Step, ports: Ports, image?: string): Promise<void> {
  const left = await step.read("read its boot override", async (signal) => (await ports.power.of(machine).bootOverride(signal)).target, {
    attempts: 20,
  });
  if (image !== undefined) await step.act("eject the image", bootOnce(machine, { target: "none", uri: image }, ports));
  else if (left !== "none") await step.act("take its boot override back", bootOnce(machine, { target: "none" }, ports));
  await step.run("its boot override is gone", () => undefined, { clears: "boot-override" });
}
