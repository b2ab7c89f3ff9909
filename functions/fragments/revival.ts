import { RefusedError, type Step } from "#events";
import { bootPatience } from "../lost.ts";
import { askBmc, lifeOf, needsHands } from "../mains.ts";
import { isCutByOutlets } from "../rules/mains.ts";
import { finishSleep } from "./falling-asleep.ts";
import { type Cutting, demandOutlets, restoreMains } from "./mains.ts";
import { nodeIfReachable } from "./restarted.ts";
import { savedOf } from "./sleeper.ts";
import { halt, switchOff } from "./switch-off.ts";
import { startsByItself, untilBmcAnswers } from "./switch-on.ts";
import { prefixed } from "./wake-first.ts";
import { disturbancesOf, lineOf } from "./waking.ts";

type Resting = Cutting & Parameters<typeof finishSleep>[1];

/** Refuses unless the machine has a silent BMC, outlets that answer, and no revival in this silence. Returns how the BMC fails. */
export async function demandRevivable(machine: string, ports: Cutting, signal: AbortSignal): Promise<string> {
  const facts = ports.inventory.machine(machine);
  if (!facts.mains)
    throw new RefusedError(`${machine} has no outlets that Lightsout can switch`, {
      hint: "Pull its cords for half a minute, or name its outlets under mains: in lightsout.yaml",
    });
  if (isCutByOutlets(facts)) throw new RefusedError(`${machine} has no BMC to revive`, { hint: `lightsout power cycle ${machine}` });
  const [bmc, tried] = await Promise.all([askBmc(machine, ports, signal), ports.restrictions.revivedInVain(machine)]);
  if (typeof bmc !== "string") throw new RefusedError(`The BMC of ${machine} answers (power ${bmc.raw}), so there is nothing to revive`);
  if (tried) throw needsHands(machine, tried.run);
  await demandOutlets(machine, ports, signal);
  return bmc;
}

/** `runs`: something on it answers, or its Node is Ready. `rests`: it is silent, and meant to be off. `hangs`: it is silent otherwise. */
export async function conditionOf(machine: string, ports: Cutting, signal: AbortSignal): Promise<"runs" | "rests" | "hangs"> {
  if ((await lifeOf(machine, ports, signal)) !== undefined) return "runs";
  const [isMeantToBeOff, node] = await Promise.all([ports.restrictions.isMeantToBeOff(machine), nodeIfReachable(machine, ports, signal)]);
  // A Node stays Ready for a while after its machine was shut down, but it was cordoned before.
  if (node?.ready === "true" && !(isMeantToBeOff && node.unschedulable)) return "runs";
  return isMeantToBeOff ? "rests" : "hangs";
}

/**
 * Leaves a machine off that is meant to be off or asleep, and gives it its mains back. Its firmware may start it then, and it is shut down
 * again. Returns whether its BMC answers.
 */
export async function restoreAndRest(machine: string, step: Step, ports: Resting): Promise<boolean> {
  await restoreMains(machine, step, ports);
  const answers = await untilBmcAnswers(machine, step, ports);
  if (await startsByItself(machine, answers, step, ports)) {
    const runs = async (signal: AbortSignal) => (await ports.os.signsOfLife(machine, signal)).every(({ answered }) => answered);
    await step.until("it has booted", runs, { every: "5s", within: bootPatience(machine, ports) });
    const again = prefixed(step, "again: ");
    await (answers ? switchOff(machine, false, again, ports) : halt(machine, again, ports));
  }
  if (answers) await step.run("let it sleep on", (signal) => sleepOn(machine, ports, signal));
  return answers;
}

/** Notes that the lost mains and the start were Lightsout's own, so that the next wake does not ask about them. */
async function sleepOn(machine: string, ports: Resting, signal: AbortSignal): Promise<void> {
  if (!(await savedOf(machine, ports))) return;
  const log = await disturbancesOf(machine, ports, signal);
  await ports.capacity.excuse(machine, log.filter(({ opened, power }) => !opened && power !== "button").map(lineOf));
  await ports.capacity.noteOff(machine, null);
  await ports.capacity.noteOffAgain(machine);
  await finishSleep(machine, ports, signal);
}
