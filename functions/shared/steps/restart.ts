import { type Act, type BuiltinAct, milliseconds, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { powerOffStep, powerOnStep } from "../rules/journals.ts";
import { hasBmcThatCuts, type RestartLevel } from "../rules/ladder.ts";
import { needsAgent } from "../rules/ways.ts";
import { clearNextStart } from "./boot.ts";
import { actWhenDrained } from "./drained.ts";
import { forfeitLeadership } from "./etcd.ts";
import { cutMains } from "./mains.ts";
import { forceOff, powerOn } from "./power.ts";
import { startedSince } from "./restarted.ts";
import { cordoning, performCordon } from "./service.ts";
import { type Adapt, unlessNeedless } from "./steps.ts";
import { askIfSwitchedOff, channelOf, halt, lacksAgent, shutdown, unlessStarted } from "./switch-off.ts";
import { switchOn } from "./switch-on.ts";
import { type KnownBoot, rebootThroughFirmware } from "./talos-role.ts";

/** One restart of a drained machine. If somebody else restarts the machine first, nothing is sent. */
interface Restart extends KnownBoot {
  /** Records the attempt. It may be called more than once. */
  readonly note: () => Promise<unknown>;
  /** The machine has not come back from an earlier restart, so it cannot be asked to shut down. */
  readonly isDown?: boolean;
}

/** A GPU keeps its state until its board has lost its charge, which takes longer than the default of `offFor`. */
const leastOffMs = 30_000;

/**
 * Cordons a machine for a restart, unless `whyNot` gives a reason, which is then returned. The quorum guard or a budget may delay the
 * cordon for days, and an operator may restart the machine in that time. With `mayFail`, the run continues if the cluster rejects the
 * cordon.
 */
export async function cordonUnless(
  machine: string,
  whyNot: (signal: AbortSignal) => Promise<string | null>,
  step: Step,
  ports: Ports,
  options: Pick<Act, "mayFail"> = {},
): Promise<string | null> {
  const act = { ...cordoning(machine, step, ports, { instead: `lightsout power cycle ${machine} --hard` }), ...options };
  const conditional: BuiltinAct = { ...unlessNeedless(whyNot, act), whyNotAsk: whyNot };
  const { code, seen } = await performCordon(conditional, step, ports);
  return code === "not-needed" ? seen : null;
}

/** Records an attempt before its request is sent, so that no later run repeats it, however this one ends. */
export const recordBeforeSend =
  (note: Restart["note"]): Adapt =>
  (act) => ({ ...act, perform: (permit) => note().then(() => act.perform(permit)) });

/** Restarts a machine at the given level, and records the attempt. Nothing is sent or recorded if somebody else has restarted it. */
export async function restart(how: RestartLevel, order: Restart, step: Step, ports: Ports): Promise<void> {
  const { machine, note } = order;
  await clearNextStart(machine, step, ports);
  if (await ways[how](order, recordBeforeSend(note), step, ports)) await step.run("note the attempt", async () => void (await note()));
}

/** Returns false if somebody else has restarted the machine first. */
type Way = (order: Restart, noted: Adapt, step: Step, ports: Ports) => Promise<boolean>;

const ways: Readonly<Record<RestartLevel, Way>> = {
  // Talos reboots by kexec unless it is told otherwise, and a kexec does not reset the PCIe bus.
  async reboot(order, noted, step, ports) {
    await forfeitLeadership(order.machine, step, ports);
    const act: Act = { ...noted(rebootThroughFirmware(order, ports)), within: "5m" };
    return (await actWhenDrained("reboot through the firmware", act, step, ports, { attempts: 1 })).result !== "already";
  },

  async "cold-cycle"(order, noted, step, ports) {
    const { machine } = order;
    if (!(await switchOff(order, noted, step, ports))) return false;
    await step.sleep("let it be off long enough", `${Math.max(leastOffMs, milliseconds(ports.inventory.machine(machine).offFor)) / 1000}s`);
    // If somebody else powered the machine off, this is the first request of the attempt, so it must record the attempt too.
    await step.act(powerOnStep, noted(powerOn(machine, ports)));
    return true;
  },

  async mains(order, noted, step, ports) {
    const { isDown, machine } = order;
    if (hasBmcThatCuts(ports.inventory.machine(machine))) {
      if (!(await switchOff(order, noted, step, ports))) return false;
      await cutMains(machine, step, ports, { isDown: true });
    } else {
      const first = firstAct(order, noted, ports);
      const how = isDown ? { first, fulfilled: undefined } : await halt(machine, step, ports, { first });
      if (how.fulfilled || (await cutMains(machine, step, ports, how)).code === "restarted") return false;
    }
    await switchOn(machine, step, ports, noted);
    return true;
  },
};

const firstAct =
  ({ bootId, machine }: Restart, noted: Adapt, ports: Ports): Adapt =>
  (act) =>
    noted(unlessStarted(act, startedSince(machine, { position: Number.POSITIVE_INFINITY, bootId }, ports)));

/** Shuts a machine down. Forces it off if the shutdown hangs, as it often does with a failed GPU, or if no shutdown can be requested. */
const switchOff: Way = async (order, noted, step, ports) => {
  const { isDown, machine } = order;
  const first = firstAct(order, noted, ports);
  const cannotBeAsked = async (signal: AbortSignal) =>
    (await channelOf(machine, ports, signal)) === "BMC" && lacksAgent(machine, ports, signal);
  if (
    !isDown &&
    !(needsAgent(ports.inventory.machine(machine)) && (await step.read("see whether nothing can shut it down", cannotBeAsked)))
  ) {
    await forfeitLeadership(machine, step, ports);
    const asked = await shutdown(machine, step, ports);
    // If the machine is still on after the timeout, no operator is asked, because the machine is forced off next.
    const observe: Act["observe"] = (signal) => asked.observe(signal).then((now) => (now.is === "done" ? now : { ...now, is: "not-done" }));
    const act: Act = { ...first(asked), observe, within: "5m" };
    const { code, result } = await actWhenDrained("shut down", act, step, ports, { attempts: 1 });
    if (code === "restarted") return false;
    if (result === "already") return await askIfSwitchedOff(machine, step, ports);
    if (result !== "left-undone") return true;
  }
  const cut = first(forceOff(machine, ports));
  const outcome = await (isDown ? step.act(powerOffStep, cut) : actWhenDrained(powerOffStep, cut, step, ports));
  return outcome.code !== "restarted";
};
