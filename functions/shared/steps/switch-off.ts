import {
  type Act,
  type ActOutcome,
  answerOrReason,
  type Duration,
  isDecidedByPerson,
  LightsoutError,
  RefusedError,
  resolvedIf,
  type Step,
} from "#events";
import type { Ports } from "../define/define.ts";
import { hasNoMains, requireOutlets, whatAnswersOn } from "../probes/mains.ts";
import { powerOffStep } from "../rules/journals.ts";
import { hasOnlyOutlets, isCutByOutlets } from "../rules/mains.ts";
import { needsAgent } from "../rules/ways.ts";
import { agreedTo, type Question } from "./agreed.ts";
import { actWhenDrained } from "./drained.ts";
import { forfeitLeadership } from "./etcd.ts";
import { cutMains } from "./mains.ts";
import type { HowToCut } from "./outlets.ts";
import { forceOff, gracefulOff } from "./power.ts";
import { actUnder, approveUnder, type PremiseOption } from "./premise.ts";
import type { StartedSince } from "./restarted.ts";
import { orBackInService } from "./service.ts";
import { type Adapt, type Condition, onlyIf } from "./steps.ts";
import { shutdownOs } from "./talos.ts";
import { noteSilentTalos } from "./talos-health.ts";

/**
 * How long to wait after Talos has stopped answering. It closes its port before it unmounts its disks, and only a BMC could show when it
 * has finished.
 */
export const shutdownTime: Duration = "1m";

/**
 * Powers off a machine that was taken out of service. With `hard` it is forced off. Otherwise its operating system is asked to shut down:
 * through the Talos API if Talos accepts our certificate, or else through the BMC. If the machine has only outlets, they are turned off
 * afterwards.
 *
 * `since` is checked again immediately before a running machine is powered off. If the machine was restarted in the meantime, it is left
 * on, and the outcome says who restarted it.
 */
export async function switchOff(
  machine: string,
  hard: boolean,
  step: Step,
  ports: Ports,
  { premise, since }: PremiseOption & { readonly since?: StartedSince | undefined } = {},
): Promise<ActOutcome> {
  const facts = ports.inventory.machine(machine);
  const first: Adapt = (act) => (since ? unlessStarted(act, since) : act);
  if (!hard && hasOnlyOutlets(facts)) {
    const { fulfilled, ...how } = await halt(machine, step, ports, { first, premise });
    return fulfilled ?? (await cutMains(machine, step, ports, { ...how, premise }));
  }
  await forfeitLeadership(machine, step, ports);
  if (hard && isCutByOutlets(facts)) return await cutMains(machine, step, ports, { first, premise });
  if (hard) return await actUnder(premise, step, powerOffStep, first(forceOff(machine, ports)));
  return await actWhenDrained(powerOffStep, first(await shutdown(machine, step, ports)), step, ports, { premise });
}

/**
 * Shuts a machine down through Talos alone, before its outlets are turned off. If Talos cannot do that, an operator decides whether they
 * are turned off anyway. Returns the options for `cutMains`, or the outcome `fulfilled` if another restart has already fulfilled the
 * request.
 */
export async function halt(
  machine: string,
  step: Step,
  ports: Ports,
  { first = (act) => act, premise }: Pick<HowToCut, "first" | "premise"> = {},
): Promise<HowToCut & { readonly fulfilled?: ActOutcome }> {
  const look = async (signal: AbortSignal) => {
    await requireOutlets(machine, ports, signal);
    return (await hasNoMains(machine, ports, signal)) ? "no mains" : await channelOf(machine, ports, signal);
  };
  const steps = { read: "see whether Talos can shut it down", ask: "cut it without a shutdown" };
  let found = await step.read(steps.read, look);
  if (found === "BMC") {
    await noteSilentTalos(machine, step, ports);
    const ask = `Neither Talos nor a BMC can shut ${machine} down. Turn its outlets off anyway? Shut it down by hand first, if you can`;
    const needless = resolvedIf(async (signal) => (await look(signal)) !== "BMC");
    const question: Question<Awaited<ReturnType<typeof look>>> = {
      steps,
      read: look,
      ask: (_, name) => approveUnder(premise, step, name, { ask, plan: { machine }, within: "4h", needless }),
      covers: () => true,
      needsNoApproval: (now) => now !== "BMC",
    };
    found = await orBackInService(machine, step, ports, () => agreedTo(question, step, "BMC"));
  }
  if (found !== "Talos") return { first, performFirst: (name, act) => actWhenDrained(name, act, step, ports, { premise }) };
  await forfeitLeadership(machine, step, ports);
  const outcome = await actWhenDrained(powerOffStep, first(haltOs(machine, ports)), step, ports, { premise });
  if (outcome.code === "restarted") return { fulfilled: outcome };
  await step.sleep("let it finish its shutdown", shutdownTime);
  return { isDown: true };
}

/** A shutdown through Talos that no BMC confirms. It counts as done when nothing on the machine answers any more. */
export function haltOs(machine: string, ports: Ports): Act {
  const look =
    (ifAnswering: "not-done" | "cannot-tell"): Act["observe"] =>
    async (signal) => {
      const life = await whatAnswersOn(machine, ports, signal);
      return life === undefined ? { is: "done", seen: "nothing on it answers" } : { is: ifAnswering, seen: `its ${life} answers` };
    };
  return { ...shutdownOs(machine, ports), before: look("not-done"), observe: look("cannot-tell") };
}

/** Asks the operating system of a worker to shut down, if the condition still holds at that moment. Gives up if that cannot be read. */
export async function shutDownIf(machine: string, step: Step, ports: Ports, condition: Condition): Promise<ActOutcome> {
  const act = hasOnlyOutlets(ports.inventory.machine(machine)) ? haltOs(machine, ports) : await shutdown(machine, step, ports);
  return await step.act(powerOffStep, { ...onlyIf(condition, act), patient: true, giveUpAfter: "2m" });
}

/** Returns the action that asks the operating system to shut down, through Talos or through the BMC. */
export async function shutdown(machine: string, step: Step, ports: Ports): Promise<Act> {
  const asked = await step.read("who can ask it to shut down", (signal) => whoShutsDown(machine, ports, signal));
  if (asked === "BMC") await noteSilentTalos(machine, step, ports);
  return asked === "Talos" ? shutdownOs(machine, ports) : gracefulOff(machine, ports);
}

/**
 * Asks for approval to power on a machine that somebody else has powered off during the run. Returns false if somebody powers the machine
 * on before the operator answers.
 */
export async function askIfSwitchedOff(machine: string, step: Step, ports: Ports): Promise<boolean> {
  const ask = `Somebody else powered ${machine} off in the meantime and may be working on it. Power it on?`;
  const needless = resolvedIf(async (signal) => {
    // Outlets that are on do not show that the machine runs.
    if (!ports.inventory.machine(machine).bmc) return await whatAnswersOn(machine, ports, signal);
    return (await ports.power.of(machine, "bmc-only").state(signal)).state === "on";
  });
  const { by } = await step.approve("switch it on again", { ask, plan: { machine }, within: "24h", needless });
  return isDecidedByPerson({ who: by });
}

/** Like `askIfSwitchedOff`, for a run that needs the machine to be still off. */
export async function askWhileSwitchedOff(machine: string, step: Step, ports: Ports): Promise<void> {
  if (await askIfSwitchedOff(machine, step, ports)) return;
  throw new RefusedError(`somebody else powered ${machine} off and on again, so the run cannot continue`, {
    hint: `When their work is done, check the machine: lightsout why ${machine}`,
  });
}

/** Refuses to restart a machine that is off, because somebody may be working on it. */
export async function refuseIfOff(machine: string, step: Step, { power }: Ports): Promise<void> {
  await step.read("check that it is on", async (signal) => {
    const { seems, state } = await power.of(machine).state(signal);
    if ((seems ?? state) !== "off") return;
    throw new RefusedError(`${machine} is off, so it is not restarted`, { hint: `To power it on: lightsout power on ${machine}` });
  });
}

/** Wraps an action so that it sends nothing if the machine was restarted in the meantime. */
export const unlessStarted = (act: Act, since: StartedSince): Act => ({
  ...act,
  async before(signal) {
    const now = await (act.before ?? act.observe)(signal);
    const seen = now.is === "not-done" ? await since(signal) : undefined;
    return seen === undefined ? now : { is: "done", code: "restarted", seen };
  },
});

/** Whether the BMC reports that it cannot request a shutdown, because the operating system runs no agent for it. */
export async function lacksAgent(machine: string, ports: Ports, signal: AbortSignal): Promise<boolean> {
  const can = needsAgent(ports.inventory.machine(machine))
    ? await answerOrReason(() => ports.power.of(machine).capabilities(signal))
    : undefined;
  return typeof can === "object" && !can.has("graceful-off");
}

/** Refuses, before anything is drained, if neither Talos nor the BMC can shut the machine down. */
export async function requireShutdown(machine: string, step: Step, ports: Ports): Promise<void> {
  if (!needsAgent(ports.inventory.machine(machine))) return;
  await step.read("see that it can be asked to shut down", async (signal) => {
    if ((await channelOf(machine, ports, signal)) === "Talos" || (await ports.power.of(machine).state(signal)).state === "off") return;
    if (!(await lacksAgent(machine, ports, signal))) return;
    throw new RefusedError(`${machine} cannot be shut down through Talos, and its BMC needs an agent in the operating system for that`, {
      hint: `Shut it down by hand, or force it off: lightsout power off ${machine} --hard, or lightsout power cycle ${machine} --hard`,
    });
  });
}

/** Like `channelOf`, but chooses the BMC if it would restart a machine that Talos has shut down. */
export async function whoShutsDown(machine: string, ports: Ports, signal: AbortSignal): Promise<"Talos" | "BMC"> {
  const mayKeepOn = ports.inventory.machine(machine).bmc?.can?.includes("keeps-on");
  const can = mayKeepOn ? await answerOrReason(() => ports.power.of(machine).capabilities(signal)) : undefined;
  return typeof can === "object" && can.has("keeps-on") ? "BMC" : channelOf(machine, ports, signal);
}

/** The Talos roles that may shut a machine down. */
const roles = ["os:admin", "os:operator"];

/** Returns `Talos` if Talos responds and would accept a shutdown request with our certificate, or else `BMC`. */
export async function channelOf(machine: string, { talos }: Ports, signal: AbortSignal): Promise<"Talos" | "BMC"> {
  try {
    if (talos.absent || !talos.credential().roles.some((role) => roles.includes(role))) return "BMC";
    return (await talos.of(machine).presence(signal)).is === "ours" ? "Talos" : "BMC";
  } catch (error) {
    // Talos is not configured, or the machine's address is not known.
    if (error instanceof LightsoutError) return "BMC";
    throw error;
  }
}
