import { type Act, batteryOffRequested, type Observation, RefusedError } from "#events";
import { defineFunction, type Ports } from "./define.ts";
import { noteWakeUndone } from "./fragments/falling-asleep.ts";
import { forceOff, gracefulOff } from "./fragments/power.ts";
import { scales } from "./fragments/sleeper.ts";
import { channelOf } from "./fragments/switch-off.ts";
import { shutdownOs } from "./fragments/talos.ts";

/**
 * Shut a machine down before its battery is empty: through Talos, else with the power button, else by cutting its power. Nothing is drained
 * and nobody is asked.
 */
export default defineFunction(
  {
    id: "battery-off",
    on: batteryOffRequested,
    uses: ["inventory", "power", "os", "talos", "shed", "capacity", "policy"],
    acts: ["os-shutdown", "power-off", "force-off"],
    aim: "off",
    timeout: "1h",
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    const channel = await step.read("who can ask it to shut down", (signal) => channelOf(machine, ports, signal));
    const ways = {
      ...(channel === "Talos" && { "shut down": throughTalos(machine, ports) }),
      ...(ports.inventory.machine(machine).bmc && {
        "press the power button": gracefulOff(machine, ports, "3m"),
        "cut the power": forceOff(machine, ports),
      }),
    };
    for (const [name, act] of Object.entries(ways)) {
      // The ledger is written after the guards have agreed and before anything is sent, so the machine never counts as lost.
      const perform: Act["perform"] = (permit) => ports.shed.begin(event.data).then(() => act.perform(permit));
      const { result } = await step.act(name, { ...act, perform, within: "20s" });
      if (result === "left-undone") continue;
      // The run that had the machine before may have switched it off, or have taken its own order out of the ledger only now.
      return await step.run("note why it is off", async (signal) => {
        if (result === "done" || (await ports.shed.wasLeftOff(machine))) await ports.shed.begin(event.data);
        if (result === "done" && scales(machine, ports)) await noteWakeUndone(machine, ports, signal);
      });
    }
    throw new RefusedError(`${machine} could not be switched off through Talos or a BMC`, { hint: "Shut it down by hand" });
  },
);

/** A shutdown that needs no BMC. If none answers, the machine counts as off when nothing on it answers any more. */
function throughTalos(machine: string, ports: Pick<Ports, "os" | "power" | "talos">): Act {
  const answers = async (signal: AbortSignal) => (await ports.os.signsOfLife(machine, signal)).some(({ answered }) => answered);
  const observe = async (signal: AbortSignal): Promise<Observation> => {
    try {
      return await gracefulOff(machine, ports, "3m").observe(AbortSignal.any([signal, AbortSignal.timeout(10_000)]));
    } catch {
      return (await answers(signal))
        ? { is: "cannot-tell", seen: "it still answers, and no BMC does" }
        : { is: "done", seen: "it has stopped answering; no BMC confirms that it is off" };
    }
  };
  const before: Act["observe"] = async (signal) => ((await answers(signal)) ? { is: "not-done", seen: "it answers" } : observe(signal));
  return { ...shutdownOs(machine, ports), before, observe, settle: "3m" };
}
