import { randomUUID } from "node:crypto";
import type { ConsoleApi, OperatorApi } from "#adapters/operator/port.ts";
import type { SerialConsole } from "#adapters/power/port.ts";
import { covers, LightsoutError, RefusedError, type RuntimeContext, UnsupportedError } from "#events";
import type { Ports } from "../define.ts";

const patienceMs = 25_000;

interface Writable {
  readonly machine: string;
  readonly by: string;
  readonly serial: SerialConsole;
  typed: number;
}

/**
 * Shows event logs and consoles. Typing is a person's own work and no act, so no guard checks it. It needs a hold or a freeze instead:
 * otherwise Lightsout would take a machine that waits in its firmware's setup for lost, and cut its power.
 */
export function createConsoles(
  { clock, settings }: Pick<RuntimeContext, "clock" | "settings">,
  { inventory, power }: Pick<Ports, "inventory" | "power">,
  { frozen, note }: Pick<OperatorApi, "frozen" | "note">,
): ConsoleApi {
  const writable = new Map<string, Writable>();
  const lacks = (machine: string, what: string, hint: string) => {
    const { bmc } = inventory.machine(machine);
    return new UnsupportedError(machine, what, bmc ? `Lightsout gets none from its BMC (${bmc.kind})` : "it has no BMC", { hint });
  };
  const needHold = async (name: string) => {
    const machine = inventory.machine(name);
    if ((await settings.holds(clock.now())).some((hold) => covers(hold, machine)) || (await frozen())) return;
    throw new RefusedError(`${name} is not held, so Lightsout could switch it while you type`, {
      hint: `Hold it first: lightsout hold ${name} --for 1h --reason "on its console"`,
    });
  };

  return {
    async eventLog(machine, limit) {
      inventory.machine(machine);
      try {
        return await power.of(machine, "to-show").eventLog({ limit }, AbortSignal.timeout(patienceMs));
      } catch (error) {
        throw error instanceof UnsupportedError
          ? lacks(machine, "the event log", `See what Lightsout knows: lightsout why ${machine}`)
          : error;
      }
    },
    async openConsole({ by, from, machine, takeOver, write }, listener) {
      const open = inventory.machine(machine).bmc && power.of(machine).openConsole;
      if (!open)
        throw lacks(machine, "the serial console", "Use the device's own console if it has one, or talosctl dmesg while Talos runs");
      if (write) await needHold(machine);
      const id = randomUUID();
      const tell = (detail: string) => note({ what: "console", machine, by, from, detail });
      const ended = (why: string) => {
        tell(`ended after ${writable.get(id)?.typed ?? 0} typed bytes: ${why}`);
        writable.delete(id);
        listener.ended(why);
      };
      const serial = await open({ ...listener, ended }, { takeOver, signal: AbortSignal.timeout(patienceMs) });
      tell(`opened to ${write ? "type" : "watch"}${takeOver ? ", and taken over" : ""}`);
      if (write) writable.set(id, { machine, by, serial, typed: 0 });
      return { id, close: serial.close };
    },
    async typeOnConsole({ by, id, machine }, keys) {
      const found = writable.get(id);
      if (found?.by !== by || found.machine !== machine) {
        const hint = "Open it with --write, and send the keys to the same worker";
        throw new LightsoutError("LO_CONSOLE_UNKNOWN", `you have no such console of ${machine} open to type`, { hint });
      }
      await needHold(machine);
      found.typed += keys.length;
      await found.serial.type(keys);
    },
  };
}
