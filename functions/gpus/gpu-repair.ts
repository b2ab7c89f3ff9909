import type { GpuFaults } from "#adapters/inventory/port.ts";
import { gpuRepairDue, nodeRetired, orderedBy, RefusedError, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import type { GpuDecision } from "../shared/rules/gpus/gpu-repair.ts";
import { levelPrefix } from "../shared/rules/journals.ts";
import { restartLevels } from "../shared/rules/ladder.ts";
import { restartRunAfterBoot } from "../shared/steps/bring-back.ts";
import { detachedOrAgreed } from "../shared/steps/detached.ts";
import { drain } from "../shared/steps/drain.ts";
import { cordonUnless, restart } from "../shared/steps/restart.ts";
import { prefixed } from "../shared/steps/steps.ts";
import { inAnyBoot, noteLastAgents } from "../shared/steps/takes-pods.ts";
import { keepGpuPodsOff, waitForJobs } from "./steps/gpu-pods.ts";
import {
  askToCutMains,
  askToRepeat,
  conclude,
  examine,
  examineAgain,
  notedOn,
  prove,
  type Repair,
  type State,
  whyOutdated,
} from "./steps/gpu-repair.ts";
import { previewGpuRepair } from "./steps/preview.ts";

const needsRestart = ({ next }: State) => restartLevels.some((level) => level === next);

/**
 * Repair a faulty GPU, up to the level set in `gpuFaults`: block new GPU pods, wait for jobs, drain, then try increasingly thorough
 * restarts and check the GPUs after each. A GPU that stays faulty or fails too often is taken out of service, with a report for its vendor.
 */
export default defineRunbook(
  {
    id: "gpu-repair",
    revision: 7,
    ifInterrupted: restartRunAfterBoot,
    on: gpuRepairDue,
    acts: ["cordon", "settle-node", "os-reboot", "os-shutdown", "power-off", "force-off", "mains-off", "mains-on", "boot-once", "power-on"],
    aim: "on",
    recovery: true,
    cancelOn: nodeRetired,
    question: (machine) => `${machine} has a faulty GPU. May Lightsout keep new GPU pods off it, and drain and restart it if needed?`,
    timeout: "8d",
    usesSiteBudget: true,
    traits: {
      operation: "a GPU repair",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Repairing a GPU",
      phrases: ["is having its GPUs repaired", "had its GPU faults handled", "was not repaired"],
      preview: previewGpuRepair,
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    const allowed = await step.read("what it may do", (signal) => requireRepairable(machine, ports, signal));
    const agents = inAnyBoot(Object.keys(await noteLastAgents(machine, step, ports)));
    const repair = { ...allowed, machine, agents, isOrdered: orderedBy(event) !== undefined };

    const found = await examine("look at its GPUs", repair, step, ports);
    if (found.next === "nothing") return conclude(repair, found, step, ports);
    const examined = await blockPodsAndExamine(repair, found, step, ports);
    if (!examined) return "it restarted again, so the next repair verifies its GPUs";
    const agreed = await agreeOnRepeat(repair, found, examined, step, ports);
    const state = await cordonWhenJobsEnd(agreed.repair, found, agreed.state, step, ports);
    if (needsRestart(state)) {
      await drain(machine, step, ports);
      await detachedOrAgreed(machine, step, ports);
    }
    const outcome = await restartLevelByLevel(agreed.repair, found, state, step, ports);
    return conclude(repair, outcome, step, ports);
  },
);

/** Returns the machine's `gpuFaults` policy. Refuses a machine whose GPUs cannot be read, or whose faults are only reported. */
async function requireRepairable(machine: string, ports: Ports, signal: AbortSignal): Promise<Readonly<GpuFaults>> {
  if (await ports.restrictions.isMeantToBeOff(machine))
    throw new RefusedError(`${machine} is meant to be off or asleep`, { hint: "Its GPUs are checked when it is on again" });
  if ((await ports.cluster.node(machine, signal))?.ready === "unknown")
    throw new RefusedError(`${machine} is not responding, so its GPUs cannot be read`, { hint: `lightsout recover ${machine}` });
  const { gpuFaults } = ports.inventory.machine(machine);
  if (gpuFaults) return { ...gpuFaults };
  throw new RefusedError(`GPU faults on ${machine} are only reported`, { hint: "Set gpuFaults: cold-cycle in its pool" });
}

/**
 * Keeps new GPU pods off the machine, and examines it again. Nobody is asked to approve that for a fault that may be over: the GPUs are
 * verified first. Returns the latest state, or `undefined` if another restart has interrupted that verification.
 */
async function blockPodsAndExamine(repair: Repair, found: GpuDecision, step: Step, ports: Ports): Promise<State | undefined> {
  const { machine } = repair;
  let state: State = found;
  const whyNotAsk = async (): Promise<string | null> => {
    if (state.next === "prove") return "it was restarted";
    return state.next === "stay-aside" ? null : await whyOutdated(machine, state, ports);
  };
  for (let round = 1; ; round += 1) {
    const roundStep = round === 1 ? step : prefixed(step, `round ${round}: `);
    const isBlocked = await keepGpuPodsOff(machine, whyNotAsk, roundStep, ports);
    state = await examineAgain(isBlocked ? "after the label" : "after the request", repair, found, roundStep, ports);
    if (isBlocked || state.next === "repaired" || state.next === "nothing") return state;
    if (state.next === "prove") return undefined;
  }
}

/** Asks before a restart is repeated. That comes before the drain, so healthy pods keep running if the operator declines. */
async function agreeOnRepeat(
  repair: Repair,
  found: GpuDecision,
  state: State,
  step: Step,
  ports: Ports,
): Promise<{ readonly repair: Repair; readonly state: State }> {
  if (state.next !== "ask") return { repair, state };
  const answer = await askToRepeat(repair.machine, state, step, ports);
  if (answer === "no") return { repair, state: { ...state, next: "set-aside", why: `${state.why}, and another restart was not approved` } };
  const agreed = { ...repair, mayRepeat: answer === "yes" };
  return { repair: agreed, state: await examineAgain("after the answer", agreed, found, step, ports) };
}

/**
 * Waits for the running GPU jobs and cordons the machine, if it needs a restart. The wait can take days, in which the faults may end or
 * somebody may restart the machine, so the GPUs are examined again after each round. Returns the latest state.
 */
async function cordonWhenJobsEnd(repair: Repair, found: GpuDecision, initial: State, step: Step, ports: Ports): Promise<State> {
  const { machine } = repair;
  let state = initial;
  for (let round = 1, isCordoned = false; needsRestart(state) && !isCordoned; round += 1) {
    const roundStep = round === 1 ? step : prefixed(step, `round ${round}: `);
    const whyNot = (): Promise<string | null> => whyOutdated(machine, state, ports);
    await waitForJobs(machine, repair.wait, whyNot, roundStep, ports);
    isCordoned = (await cordonUnless(machine, whyNot, roundStep, ports)) === null;
    state = await examineAgain("after the wait", repair, found, roundStep, ports);
  }
  return state;
}

/**
 * Tries each level of restart that the state calls for, gentlest first, and checks the GPUs after each. An outlet power cycle always needs
 * approval. Returns the last state.
 */
async function restartLevelByLevel(repair: Repair, found: GpuDecision, initial: State, step: Step, ports: Ports): Promise<State> {
  const { machine } = repair;
  let state = initial;
  for (const level of restartLevels) {
    if (state.next !== level) continue;
    const levelStep = prefixed(step, levelPrefix(level));
    const answer = level === "mains" ? await askToCutMains(machine, state, levelStep, ports) : "yes";
    if (answer === "needless") return await examineAgain("after the request", repair, found, levelStep, ports);
    if (answer === "no") return { ...state, next: "set-aside", why: `${state.why}, and an outlet power cycle was not approved` };
    await restart(level, { machine, ...state, note: notedOn(machine, state, level, step, ports) }, levelStep, ports);
    state = await prove(repair, state, state.bootId, levelStep, ports);
  }
  return state;
}
