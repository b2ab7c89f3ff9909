import { holdsDrain, type NodeView, type PodView, podName } from "#adapters/cluster/port.ts";
import {
  type Act,
  type ActOutcome,
  type BuiltinAct,
  DeviceError,
  GateClosedError,
  isObject,
  type Observation,
  RefusedError,
  type Step,
  switchesOff,
  withTimeout,
} from "#events";
import type { Ports } from "../define/define.ts";
import { takesDown } from "../rules/acts.ts";
import { needsDrain } from "../rules/journals.ts";
import { detachedOrAgreed } from "./detached.ts";
import { cordonAndDrain, drainAfterWait } from "./drain.ts";
import { actUnder, type PremiseOption } from "./premise.ts";
import { nodeIfReachable } from "./restarted.ts";
import { cordon } from "./service.ts";
import { prefixed } from "./steps.ts";
import { removeOwnCordon } from "./uncordon.ts";

/** How many times one action cordons and drains its machine again before it gives up. */
const mostDrains = 2;

/**
 * Performs an action that takes a drained machine down, but only while the Node is still cordoned and runs no pods other than those that an
 * operator agreed to stop. An action may wait for hours. In that time a deleted Node may register again, or somebody may uncordon the Node,
 * even briefly. The machine is then cordoned and drained again, and an operator is asked about the pods that remain.
 */
export async function actWhenDrained(
  name: string,
  act: Act,
  step: Step,
  ports: Ports,
  { premise, ...options }: Parameters<Step["act"]>[2] & PremiseOption = {},
): Promise<ActOutcome> {
  const { machine, verb } = act;
  // A plan has not really cordoned the Node.
  if (step.self.isPlan) return await actUnder(premise, step, name, act, options);
  const checked = (isAgain: boolean) => {
    // Pets do not count if the action takes the machine down, because the guard `pet` asks for approval before such an action.
    const counts = (pod: PodView) => !(pod.irreplaceable === "pet" && takesDown(act)) && (!isAgain || cannotReturn(pod));
    return whileDrained(act, async (signal) => (await podsSinceDrain(machine, step, ports, signal)).some(counts), ports);
  };
  const first: BuiltinAct = { ...checked(false), postponesFor: (guard) => shouldWaitInService(guard, act, step, ports) };
  let outcome = await actUnder(premise, step, name, first, options);
  for (let drains = 1; needsDrain(outcome.code); drains += 1) {
    if (drains > mostDrains) {
      const what = outcome.code === "not-cordoned" ? "uncordons its Node" : "starts pods on it";
      throw new RefusedError(`${machine} was left running, because something repeatedly ${what}`, {
        hint: "Stop whatever does that, then try again",
      });
    }
    const retryStep = prefixed(step, `${name}, try ${drains + 1}: `);
    await (outcome.code === "postponed" ? waitInServiceAndDrain : cordonAndDrain)(machine, retryStep, ports, { premise });
    await detachedOrAgreed(machine, retryStep, ports, { premise });
    outcome = await actUnder(premise, retryStep, name, checked(true), options);
    // The runbook counts the time without power from the first attempt, so a later attempt must wait for that time here.
    if (!needsDrain(outcome.code) && switchesOff(verb))
      await retryStep.sleep("let it be off long enough", ports.inventory.machine(machine).offFor);
  }
  return outcome;
}

/** These guards can object for hours, and hold back a cordon too. A hold or a freeze is not listed, because it forbids any change. */
const guardsOfCordons = ["storage", "quorum"];

/** Whether the drain has stopped pinned pods, such as Ceph's daemons, and the machine can run them again while this guard objects. */
async function shouldWaitInService(guard: string, { machine, verb }: Act, { self }: Step, { history }: Ports): Promise<boolean> {
  // An inherited cordon may keep pods off a broken machine.
  if (!guardsOfCordons.includes(guard) || self.marks.includes("cordon")) return false;
  const { stopped, verbsSince } = await history.lastDrain(machine, self.run);
  // An upgrade changes nothing in the running system until the reboot.
  return stopped.length > 0 && verbsSince.every((sent) => sent === "upgrade" && verb === "os-reboot");
}

/** The guard that has objected to the action holds back the new cordon, so the Node takes pods until that guard allows it. */
async function waitInServiceAndDrain(machine: string, step: Step, ports: Ports, options: PremiseOption): Promise<void> {
  await removeOwnCordon(machine, prefixed(step, "for the guard: "), ports);
  await cordon(machine, step, ports, options);
  await drainAfterWait(machine, step, ports, options);
}

/**
 * Whether no controller can replace the pod elsewhere. Only such pods count after a second drain, because a controller's pod that tolerates
 * the cordon would come back after every drain.
 */
export const cannotReturn = ({ irreplaceable }: PodView): boolean => irreplaceable !== undefined;

/** The pods on a drained machine that a drain would evict or ask about, and that nobody has agreed to stop. Call it inside a step. */
export async function podsSinceDrain(machine: string, step: Step, { cluster }: Ports, signal: AbortSignal) {
  const plans = (step.approved?.() ?? []).flatMap((plan): object[] => (isObject(plan) ? [plan] : []));
  const stoppedBy = (some: readonly object[]) => new Set(some.flatMap((plan) => Reflect.get(plan, "stops")));
  const agreed = stoppedBy(plans);
  const againstBudget = stoppedBy(plans.filter((plan) => "budgets" in plan));
  // A pod that belongs to this machine is recreated under the same name. An approval to stop the terminating pod does not cover the
  // disruption budget of its replacement.
  const isAgreed = (pod: PodView) => (pod.ofMachine && !pod.deleting ? againstBudget : agreed).has(podName(pod));
  const pods = await cluster.pods(machine, signal);
  return pods.filter((pod) => holdsDrain(pod) && !isAgreed(pod));
}

/** The timeout for reading the cluster immediately before an action is sent. */
const lastLookMs = 3000;

const notCordoned: Observation = { is: "done", code: "not-cordoned", seen: "nothing was sent, because its Node is not cordoned" };
const newPods: Observation = { is: "done", code: "new-pods", seen: "nothing was sent, because pods started on it after the drain" };

const reports = (node: NodeView | undefined): node is NodeView => node?.ready === "true" || node?.ready === "false";

/**
 * Wraps an action so that it sends nothing if the Node is uncordoned or has new pods. If the cluster does not respond, the guard `hold`
 * decides, and allows only `--hard` requests. But the cluster may be back by the time that guard runs, so a Node that could not be read is
 * read once more before the action is sent.
 */
function whileDrained(act: Act, hasPods: (signal: AbortSignal) => Promise<boolean>, ports: Ports): Act {
  const { machine, verb } = act;
  let wasSeen = false;
  const whyNot = async (signal: AbortSignal): Promise<Observation | undefined> => {
    const node = await nodeIfReachable(machine, ports, signal);
    wasSeen = node !== undefined;
    if (!reports(node)) return undefined;
    if (!node.unschedulable) return notCordoned;
    try {
      return (await hasPods(signal)) ? newPods : undefined;
    } catch (error) {
      if (!(error instanceof DeviceError)) throw error;
      wasSeen = false;
      return undefined;
    }
  };
  return {
    ...act,
    async before(signal) {
      const [now, obstacle] = await Promise.all([(act.before ?? act.observe)(signal), whyNot(signal)]);
      return now.is === "not-done" && obstacle ? { ...obstacle, isNeedless: true } : now;
    },
    async perform(permit) {
      if (!wasSeen && (await whyNot(withTimeout(permit.signal, lastLookMs))))
        throw new GateClosedError(machine, verb, "its Node takes pods");
      return act.perform(permit);
    },
  };
}
