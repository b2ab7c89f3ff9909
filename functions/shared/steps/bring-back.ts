import { type ActVerb, type Duration, type IfInterrupted, milliseconds, type PastAct, type Sequel, switchesOff, switchesOn } from "#events";
import type { UnfinishedRunbook } from "../define/define.ts";
import { bootTimeout } from "../probes/lost.ts";
import { askBmc, bmcAnswers, outletStates, whatAnswersOn } from "../probes/mains.ts";
import { type Agents, agentsIn, bootIdIn, systemIn, witnessesIn } from "../rules/journals.ts";
import { hasOnlyOutlets, isCutByOutlets } from "../rules/mains.ts";
import { probeWhileOff, proveAlive, type WhileOff } from "./alive.ts";
import { clearNextStart } from "./boot.ts";
import { evictingFailedPods } from "./failed-pods.ts";
import { finishFence } from "./fence.ts";
import { startGuests } from "./guests.ts";
import { cutMains } from "./mains.ts";
import { proveReturned, untilTheClusterAnswers } from "./service.ts";
import { shutdownTime } from "./switch-off.ts";
import { switchOn, untilBmcAnswers } from "./switch-on.ts";
import { inAnyBoot } from "./takes-pods.ts";
import { returnRecovered, uncordonWhenBack } from "./uncordon-verified.ts";

// How an interrupted run brings back a machine that it took down for a restart. The run never takes the machine down a second time.

/** An interrupted run with the ports that bring its machine back. */
export type RestartPorts = UnfinishedRunbook & {
  /** Whether the run turned the outlets off because the BMC was unresponsive. */
  readonly isRevival?: boolean;
};

/** The actions with which a restart begins. */
export const takingDown: readonly ActVerb[] = ["force-off", "mains-off", "power-off", "os-shutdown", "os-reboot", "reset"];

/**
 * The actions after which a machine's restart is in progress or complete. For a machine that was off, the power-on is the whole restart.
 */
const switching: readonly ActVerb[] = [...takingDown, "power-on", "mains-on"];

/** The run's last power action. */
export const lastSwitch = (acts: readonly PastAct[]): PastAct | undefined => acts.findLast(({ verb }) => switching.includes(verb));

/** Long enough for a GPU, a BMC and a power supply to lose their charge. */
const leastOffMs = 30_000;
const bmcStart: Duration = "10m";

/** Records that the outlets were turned off to revive the BMC, so that no other run turns them off again until the BMC has responded. */
export const noteRevival = ({ machine, ports, step }: RestartPorts): Promise<void> =>
  step.run("note that its mains were cut for its BMC", () => ports.restrictions.setRevival(machine, step.self.run));

/** Powers the machine on if the run has left it off. Returns the result of its liveness check while it was off. */
async function switchBackOn(run: RestartPorts): Promise<WhileOff> {
  const { acts, machine, ports, step } = run;
  const last = lastSwitch(acts);
  const facts = ports.inventory.machine(machine);
  await completeCut(run);
  if (run.isRevival) await noteRevival(run);
  if (!last || !(switchesOff(last.verb) || last.verb === "mains-on")) return null;
  let whileOff: WhileOff = null;
  if (!switchesOn(last.verb)) {
    await clearNextStart(machine, step, ports);
    await step.sleep("let it be off long enough", `${Math.max(leastOffMs, milliseconds(facts.offFor))}ms`, { since: last.step });
    whileOff = await probeWhileOff(machine, step, ports);
  } else if (facts.bmc)
    await step.until("its BMC has started", (signal) => bmcAnswers(machine, ports, signal), { every: "15s", within: bmcStart });
  return (await switchOn(machine, step, ports)) === "already" ? null : whileOff;
}

/**
 * Turns off the remaining outlets if the run was interrupted while it removed the machine's power. A machine that no BMC can power on
 * starts only after all its outlets were off. This completes the same restart, and is not a second one.
 */
export async function completeCut({ acts, machine, ports, step }: RestartPorts): Promise<void> {
  const facts = ports.inventory.machine(machine);
  const last = lastSwitch(acts);
  if (!facts.mains || !last || !switchesOff(last.verb) || (last.verb !== "mains-off" && !hasOnlyOutlets(facts))) return;
  const cut = acts.slice(acts.findLastIndex(({ verb }) => switchesOn(verb)) + 1).filter(({ verb }) => verb === "mains-off").length;
  const isDown = acts.some(({ verb }) => verb === "os-shutdown" || verb === "power-off");
  if (isDown) await step.sleep("let it finish its shutdown", shutdownTime, { since: last.step });
  const isNeeded = async (signal: AbortSignal) => {
    const outlets = await outletStates(machine, ports, signal);
    const off = outlets.filter(({ seems, state }) => (seems ?? state) === "off").length;
    // If somebody has turned an outlet on again, or the machine responds after its shutdown, the restart has already happened.
    if (off === outlets.length || off < cut || (isDown && (await whatAnswersOn(machine, ports, signal)))) return false;
    const status = facts.bmc && (await askBmc(machine, ports, signal));
    return typeof status !== "object" || status.state !== "off";
  };
  if (await step.read("see whether it still has mains", isNeeded)) await cutMains(machine, step, ports, { isDown });
}

/**
 * Powers the machine on if necessary, and verifies that it is back. The Node stays cordoned. Without a cluster, returns a sentence about
 * what was verified.
 */
export async function bringBack(run: RestartPorts): Promise<string | undefined> {
  const { acts, entries, machine, ports, step } = run;
  const whileOff = await switchBackOn(run);
  if (ports.cluster.absent) return await startGuests(machine, await proveAlive(machine, whileOff, step, ports), step, ports);
  await untilTheClusterAnswers(step, ports);
  // A machine that was only powered on may have resumed from suspend, so its boot id need not change.
  const bootBefore = acts.some(({ verb }) => takingDown.includes(verb)) ? bootIdIn(entries) : null;
  await proveReturned(machine, step, ports, bootBefore, systemIn(entries));
  return undefined;
}

/**
 * The DaemonSets that the run recorded. Their pods need not have restarted, because a machine that was only powered on may have resumed
 * from suspend.
 */
const notedAgents = ({ entries }: RestartPorts): Agents => inAnyBoot(Object.keys(agentsIn(entries)));

/** Brings the machine back into service. */
export async function finishRestart(run: RestartPorts): Promise<string | undefined> {
  const proof = await bringBack(run);
  await uncordonWhenBack(run.machine, notedAgents(run), run.step, run.ports);
  return proof;
}

/** The `ifInterrupted` of a function whose work is done when its machine is back. */
export const finishingRestart: IfInterrupted<RestartPorts> = {
  after: switching,
  finish: async (run) => ({ is: "done", reason: await finishRestart(run) }),
};

/** The `ifInterrupted` of a recovery. If the machine is off, its fence is completed before it is powered on. */
export const finishingRecovery: IfInterrupted<RestartPorts> = {
  after: switching,
  async finish(run) {
    const { acts, entries, machine, ports, step } = run;
    const last = lastSwitch(acts);
    const isRevival = acts.some(({ verb }) => verb === "mains-off") && !isCutByOutlets(ports.inventory.machine(machine));
    if (last && switchesOff(last.verb)) await finishFence(last, witnessesIn(entries), step, ports);
    await bringBack({ ...run, isRevival });
    const afterUncordon = async () => isRevival && (await untilBmcAnswers(machine, step, ports));
    await returnRecovered(machine, notedAgents(run), step, ports, { afterUncordon });
    return { is: "done" };
  },
};

/** The `ifInterrupted` of a function that can simply start over: it checks the state before each action, and restarts no machine. */
export const beginningAnew = { after: [] } as const;

/** Waits until the machine is back from its restart, and then lets the run start over. Parks the run if the machine does not return. */
export async function untilBackThenAnew(run: RestartPorts): Promise<Sequel> {
  const { acts, entries, machine, ports, step } = run;
  await switchBackOn(run);
  const down = acts.findLast(({ verb }) => takingDown.includes(verb));
  const before = bootIdIn(
    entries.slice(
      0,
      entries.findIndex(({ id }) => id === down?.id),
    ),
  );
  const isBack = async (signal: AbortSignal) => {
    const node = await ports.cluster.node(machine, signal);
    return node?.ready === "true" && node.bootID !== before;
  };
  const evicting = evictingFailedPods(machine, step, ports);
  if (await step.until("it is back", evicting(isBack), { every: "2s", within: bootTimeout(machine, ports) })) return { is: "anew" };
  return { is: "park", why: `${machine} has not come back from its restart` };
}

/** The `ifInterrupted` of a function that records each restart before sending it, and so repeats no restart when it starts over. */
export const restartRunAfterBoot: IfInterrupted<RestartPorts> = { after: takingDown, finish: untilBackThenAnew };
