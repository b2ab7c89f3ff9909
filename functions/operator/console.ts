import { randomUUID } from "node:crypto";
import type { ConsoleApi, OperatorApi } from "#adapters/operator/port.ts";
import type { SerialConsole } from "#adapters/power/port.ts";
import { covers, type Entry, explain, LightsoutError, RefusedError, type RuntimeContext, timeoutOn, UnsupportedError } from "#events";
import { type ConsoleOf, openInsteadOfRecorder } from "../monitoring/crashes/console-sharing.ts";
import { readCrashes } from "../monitoring/crashes/records.ts";
import type { Ports } from "../shared/define/define.ts";

const patienceMs = 25_000;

interface Writable {
  readonly machine: string;
  readonly by: string;
  readonly serial: SerialConsole;
  typed: number;
}

/**
 * Shows BMC event logs and serial consoles. Typing is not an action, so no guard checks it. It requires a hold or a freeze instead:
 * otherwise Lightsout would treat a machine in its firmware setup as unresponsive, and force it off.
 */
export function createConsoles(
  { clock, settings, store }: Pick<RuntimeContext, "clock" | "settings" | "store">,
  { consoleOf, inventory, power }: Pick<Ports, "inventory" | "power"> & { readonly consoleOf: ConsoleOf | undefined },
  { frozen, note }: Pick<OperatorApi, "frozen" | "note">,
): ConsoleApi {
  const writable = new Map<string, Writable>();
  const lacks = (machine: string, what: string, hint: string) => {
    const { bmc } = inventory.machine(machine);
    return new UnsupportedError(machine, what, bmc ? `not available from this kind of BMC (${bmc.kind})` : "it has no BMC", { hint });
  };
  const needHold = async (name: string) => {
    const machine = inventory.machine(name);
    if ((await settings.holds(clock.now())).some((hold) => covers(hold, machine)) || (await frozen())) return;
    throw new RefusedError(`${name} is not held, so Lightsout could power-cycle it while you type`, {
      hint: `Hold it first: lightsout hold ${name} --for 1h --reason "on its console"`,
    });
  };

  /** Calls `cut` when a run on any instance is about to force the machine off. The run's second attempt then finds the console closed. */
  const onCut = async (machine: string, cut: () => void) =>
    store.log.follow("journal", "*.*", await store.log.position("journal"), ({ data }) => {
      const entry = data as unknown as Entry;
      if (entry.is === "intent" && entry.verb === "force-off" && entry.machine === machine) cut();
    });

  return {
    async eventLog(machine, limit) {
      inventory.machine(machine);
      try {
        return await power.of(machine, "to-show").eventLog({ limit }, timeoutOn(clock, patienceMs));
      } catch (error) {
        throw error instanceof UnsupportedError
          ? lacks(machine, "the event log", `See what Lightsout knows: lightsout why ${machine}`)
          : error;
      }
    },
    crashes: async (machine) => readCrashes(store, inventory.machine(machine).name),
    async openConsole({ by, from, machine, takeOver, write }, listener) {
      const open = consoleOf?.(machine);
      if (!open)
        throw lacks(machine, "the serial console", "Use the device's own console if it has one, or talosctl dmesg while Talos runs");
      if (write) await needHold(machine);
      const id = randomUUID();
      const tell = (detail: string) => note({ what: "console", machine, by, from, detail });
      const over = Promise.withResolvers<void>();
      let ownReason: string | undefined;
      const ended = (given: string) => {
        const why = ownReason ?? given;
        over.resolve();
        tell(`ended after ${writable.get(id)?.typed ?? 0} typed bytes: ${why}`);
        writable.delete(id);
        listener.ended(why);
      };
      const connect = (): Promise<SerialConsole> => open({ ...listener, ended }, { takeOver, signal: timeoutOn(clock, patienceMs) });
      const serial = await (inventory.machine(machine).recordConsole
        ? openInsteadOfRecorder({ clock, store }, machine, connect)
        : connect());
      tell(`opened to ${write ? "type" : "watch"}${takeOver ? ", and taken over" : ""}`);
      if (write) writable.set(id, { machine, by, serial, typed: 0 });
      if (serial.blocksCut) {
        const close = (why: string) => {
          ownReason ??= why;
          void serial.close();
        };
        onCut(machine, () => close("Lightsout is forcing the machine off, which the BMC refuses while a console is open"))
          .then((stop) => over.promise.then(stop))
          .catch((error: unknown) => close(`it could keep the machine from being fenced: ${explain(error)}`));
      }
      return { id, close: serial.close };
    },
    async typeOnConsole({ by, id, machine }, keys) {
      const session = writable.get(id);
      if (session?.by !== by || session.machine !== machine) {
        const hint = "Open the console with --write, and send the input to the same Lightsout instance";
        throw new LightsoutError("LO_CONSOLE_UNKNOWN", `you have no writable console of ${machine} with this id`, { hint });
      }
      await needHold(machine);
      session.typed += keys.length;
      await session.serial.type(keys);
    },
  };
}
