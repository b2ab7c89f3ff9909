import { nodeReady, nodeRetired, RefusedError, type RepairLevel, repairDue, repairLevels, type Step, TerminalError } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { levelPrefix } from "../shared/rules/journals.ts";
import { levelText } from "../shared/rules/repair.ts";
import { restartRunAfterBoot } from "../shared/steps/bring-back.ts";
import { prefixed } from "../shared/steps/steps.ts";
import { inAnyBoot, noteLastAgents } from "../shared/steps/takes-pods.ts";
import { previewRepair } from "./steps/preview.ts";
import {
  examineWhenSure,
  failRepair,
  finishHealthy,
  finishRepaired,
  type Repair,
  type Sickness,
  untilRestarted,
  verifyRepair,
} from "./steps/repair.ts";
import { tryLevel } from "./steps/repair-levels.ts";

/**
 * Repair an unhealthy machine, up to the level set in `repair`: restart its failed service, drain and reboot it, then power-cycle it. Each
 * level is tried once per cause, and verified. A machine whose pods cannot terminate is fenced.
 */
export default defineRunbook(
  {
    id: "repair",
    revision: 6,
    ifInterrupted: restartRunAfterBoot,
    on: repairDue,
    acts: [
      ...(["service-restart", "cordon", "os-reboot", "os-shutdown", "power-off", "force-off", "mains-off"] as const),
      ...(["taint-out-of-service", "mains-on", "boot-once", "power-on"] as const),
    ],
    aim: "on",
    recovery: true,
    cancelOn: nodeRetired,
    overtakenBy: nodeReady,
    question: (machine) => `${machine} is unhealthy. May Lightsout repair it?`,
    // The wait for GPU jobs can take a week.
    timeout: "8d",
    usesSiteBudget: true,
    traits: {
      operation: "a repair",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Repairing",
      phrases: ["is being repaired", "was unhealthy, and is back in service", "was not repaired"],
      preview: previewRepair,
    },
  },
  async ({ event, step, ports }) => {
    const { level: named, machine } = event.data as { readonly machine: string; readonly level?: RepairLevel };
    const repair = { machine, run: step.self.run, order: event.type === repairDue.type ? undefined : { level: named } };
    await step.read("see that it should serve, and that the cluster answers", (signal) => requireMeantToServe(machine, ports, signal));

    const initial = await examineWhenSure(repair, step, ports);
    const agents = inAnyBoot(Object.keys(await noteLastAgents(machine, step, ports)));
    const { found, hasTried, repaired } = await tryLevelByLevel(repair, initial, step, ports);

    if (repaired !== undefined) return await finishRepaired(machine, agents, repaired, step, ports);
    if (found && found.course.is !== "holds") return await failRepair(machine, found, hasTried, step, ports);
    return await finishHealthy(machine, agents, found, hasTried, step, ports);
  },
);

/** Refuses a machine that is meant to be off. The Node is read only so that the run waits here while the Kubernetes API is down. */
async function requireMeantToServe(machine: string, ports: Ports, signal: AbortSignal): Promise<void> {
  if (await ports.restrictions.isMeantToBeOff(machine))
    throw new RefusedError(`${machine} is meant to be off or asleep`, { hint: `lightsout power on ${machine}` });
  await ports.cluster.node(machine, signal);
}

interface Outcome {
  /** The last diagnosis. */
  readonly found: Sickness | null;
  readonly hasTried: boolean;
  /** What repaired the machine, in words. Set only if the repair was verified. */
  readonly repaired?: string;
}

/**
 * Tries each level that the diagnosis calls for, gentlest first, and verifies it. The machine is examined again after a level that did not
 * help, because the cause may have changed. Throws if the machine does not come back from a power cycle.
 */
async function tryLevelByLevel(repair: Repair, initial: Sickness | null, step: Step, ports: Ports): Promise<Outcome> {
  const { machine } = repair;
  let found = initial;
  let hasTried = false;
  for (const level of repairLevels) {
    if (found?.course.is !== "try" || found.course.level !== level) continue;
    const { bootId, course, why } = found;
    const levelStep = prefixed(step, levelPrefix(level));
    if (await tryLevel(repair, found, course, levelStep, ports)) {
      hasTried = true;
      const isBack = level === "restart" || (await untilRestarted(machine, bootId, levelStep, ports));
      if (isBack && (await verifyRepair(machine, course, levelStep, ports)))
        return { found, hasTried, repaired: `repaired by ${levelText(course)}: ${why}` };
      if (!isBack && level === "power-cycle") {
        step.endsAs("not-booted");
        throw new TerminalError(`${machine} has not come back from its power cycle, and will not be power-cycled again`, {
          hint: `Check its console, and run \`lightsout why ${machine}\` for details`,
        });
      }
    }
    found = await examineWhenSure(repair, levelStep, ports);
    // The diagnosis says that a restart will not help, so the operator's approval covers only this one level.
    if (course.doubt === "mends-nothing") break;
  }
  return { found, hasTried };
}
