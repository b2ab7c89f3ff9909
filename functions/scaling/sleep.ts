import type { SavedNode } from "#adapters/scheduling/port.ts";
import { type Step, sleepRequested } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { staysAwake } from "../shared/fleet/fleet.ts";
import { previewSleep } from "../shared/previews/power.ts";
import { hasOnlyOutlets } from "../shared/rules/mains.ts";
import { completeCut } from "../shared/steps/bring-back.ts";
import { untilDetached } from "../shared/steps/detached.ts";
import { cutMains } from "../shared/steps/mains.ts";
import { cordon } from "../shared/steps/service.ts";
import { outageAttempts } from "../shared/steps/steps.ts";
import { shutdownTime } from "../shared/steps/switch-off.ts";
import { uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";
import { evict, finishSleep, noteOff, orStayAwake, requireMaySleep, requireUnneeded, save, shutDown } from "./steps/falling-asleep.ts";

const isAsleep = async (machine: string, { capacity }: Ports): Promise<boolean> => (await capacity.of(machine)).entry.asleep === true;

/**
 * Put an unneeded machine to sleep: cordon it, wait until its volumes are detached, shut it down and delete its Node. If a pod or a request
 * needs the machine before the shutdown, it returns to service. A running machine is never forced off.
 */
export default defineRunbook(
  {
    id: "sleep",
    revision: 7,
    ifInterrupted: {
      after: ["cordon", "os-shutdown", "power-off", "mains-off"],
      async finish(run) {
        const { acts, machine, ports, step } = run;
        if (acts.every(({ verb }) => verb === "cordon")) {
          await uncordonWhenBack(machine, {}, step, ports);
          // If the machine is already recorded as asleep, end the run: the scaler cancels the sleep of a run that has ended before its
          // shutdown.
          if (await step.read("see whether it is noted as asleep", () => isAsleep(machine, ports)))
            throw staysAwake(machine, "its run was interrupted");
        }
        await completeCut(run);
        return { is: "anew" };
      },
    },
    on: sleepRequested,
    acts: ["cordon", "os-shutdown", "power-off", "mains-off", "mains-on"],
    aim: "off",
    keeps: ["cordon", "no-mains"],
    timeout: "2h",
    traits: {
      operation: "a sleep",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Going to sleep",
      undo: "wake",
      phrases: ["is going to sleep", "went to sleep", "did not go to sleep"],
      preview: previewSleep,
    },
  },
  async ({ event, step, ports }) => {
    const { machine, drain, reason: why = "on request" } = event.data;
    if (await step.read("see whether it sleeps", () => isAsleep(machine, ports))) {
      await step.run("finish its sleep", (signal) => finishSleep(machine, ports, signal));
      step.endsAs("needless");
      return "it is already asleep";
    }
    const began = await step.read("see that it may sleep", (signal) => requireMaySleep(event.data, step.self.marks, ports, signal));
    const unneeded = (signal: AbortSignal) => requireUnneeded(event.data, began, ports, signal);

    await cordon(machine, step, ports);
    const node = await orStayAwake(machine, step, ports, async () => {
      if (drain || began.hasOwnPods) await evict(event.data, step, ports);
      await step.read("look again", unneeded, { assumed: true });
      await requireDetached(machine, step, ports);
      const about = { run: step.self.run, why, by: event.lsactor ?? "Lightsout", keepsNode: began.keepsNode !== undefined };
      const node = await step.run("write asleep", (signal) => save(machine, about, ports, signal), { guarded: true });
      await shutDown(machine, unneeded, step, ports);
      return node;
    });

    await cutOutletsIfNoBmc(machine, step, ports);
    await step.run("note that it is off", (signal) => noteOff(machine, ports, signal));
    return await deleteNodeUnlessKept(machine, node, began.keepsNode, step, ports);
  },
);

/** Waits for the volumes to detach. A volume that stays attached could not move to another Node, so the machine then stays awake. */
async function requireDetached(machine: string, step: Step, ports: Ports): Promise<void> {
  const attached = await untilDetached(machine, step, ports);
  if (attached !== undefined) throw staysAwake(machine, attached);
}

/** A machine that has only outlets is woken by turning them on, so they must be off while it sleeps. */
async function cutOutletsIfNoBmc(machine: string, step: Step, ports: Ports): Promise<void> {
  if (!hasOnlyOutlets(ports.inventory.machine(machine))) return;
  await step.sleep("let it finish its shutdown", shutdownTime);
  await cutMains(machine, step, ports, { isDown: true });
}

/** Deletes the Node, unless the pool keeps its Nodes or `whyKept` gives a reason. The run's result names that reason. */
async function deleteNodeUnlessKept(
  machine: string,
  node: SavedNode,
  whyKept: string | undefined,
  step: Step,
  ports: Ports,
): Promise<string | undefined> {
  if (ports.policy.scale.get(ports.inventory.machine(machine).pool)?.node === "keep") return undefined;
  if (whyKept !== undefined) return `its Node is kept, because ${whyKept}`;
  await step.run("delete its Node", (signal) => ports.scheduling.deleteNode(machine, node, signal), { attempts: outageAttempts });
  return undefined;
}
