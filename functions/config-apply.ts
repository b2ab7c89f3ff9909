import { configApplyRequested, driftCheckRequested, RefusedError, type Step, TerminalError } from "#events";
import { defineFunction, type Ports } from "./define.ts";
import { flawOf, stage, tryThenKeep } from "./fragments/apply-config.ts";
import { clearNextStart } from "./fragments/boot.ts";
import { checkBeforeChange, checkWhenDrained, conditionsOf, requireChecks, returnChecked } from "./fragments/checks.ts";
import { digestOf, readChange, runningFingerprint } from "./fragments/config-change.ts";
import { cordonAndDrain } from "./fragments/drain.ts";
import { actWhenDrained } from "./fragments/drained.ts";
import { forfeitLeadership } from "./fragments/etcd.ts";
import { finishOwnChange } from "./fragments/finish-upgrade.ts";
import { cycledInVain, cycledText, untilRebooted } from "./fragments/hung-reboot.ts";
import { orBackInService, uncordon, untaint } from "./fragments/service.ts";
import { noteSleep } from "./fragments/sleeper.ts";
import { reboot, runningNow } from "./fragments/talos.ts";
import { requireServing } from "./fragments/upgrade.ts";
import { changingPorts, wakeFirst } from "./fragments/wake-first.ts";
import { alreadyConfigured, storeStep } from "./rules/journals.ts";

const uses = [...changingPorts, "storage"] as const;

/**
 * Give one machine the configuration that a rollout's plan has shown: on trial first wherever Talos accepts that, and with a drain only
 * before a reboot.
 */
export default defineFunction(
  {
    id: "config-apply",
    revision: 1,
    ifInterrupted: { after: ["apply-config", "os-reboot"] },
    on: configApplyRequested,
    uses,
    acts: ["cordon", "apply-config", "boot-once", "os-reboot", "force-off", "power-on", "mains-on"],
    certain: ["apply-config"],
    aim: "on",
    timeout: "4h",
  },
  async ({ event, step: first, ports }) => {
    const { cycleIfHung = false, digest, machine, reboot: reboots } = event.data;
    const step = await wakeFirst(event, await noteSleep(machine, first, ports), first, ports);
    const change = await step.read("see what differs", (signal) => readChange(machine, ports, signal), { timeout: "2m" });
    if (!change) {
      await finishOwnChange(machine, step, ports);
      step.endsAs("needless");
      return alreadyConfigured;
    }
    const refuse = (why: string, hint: string) => new RefusedError(`${machine} does not get its declared configuration: ${why}`, { hint });
    if (digestOf(change) !== digest || (change.needsReboot && !reboots))
      throw refuse("the difference is no longer the one that was approved", `lightsout config apply ${machine} --plan`);
    const flaw = await step.read("see that it serves", (signal) => flawOf(machine, change.from, ports, signal));
    if (flaw !== null) throw refuse(flaw, `lightsout why ${machine}`);

    const proof = await checkBeforeChange(machine, step, ports);
    if (reboots) {
      await cordonAndDrain(machine, step, ports);
      await checkWhenDrained(proof, step, ports);
      await clearNextStart(machine, step, ports);
    }
    const failure = await orBackInService(machine, step, ports, async () => {
      if (!change.needsReboot) return await tryThenKeep(machine, change, step, ports);
      await step.act(storeStep, stage(machine, change, ports));
      return undefined;
    });
    if (failure !== undefined) {
      await uncordon(machine, step, ports);
      step.endsAs("rolled-back");
      throw new TerminalError(`${machine} failed with the new configuration: ${failure}. Talos has reverted it, and it serves again`, {
        hint: "Correct its base or its patches",
      });
    }
    const wasCycled = reboots && (await restartInto(machine, { to: change.to, isAgreed: cycleIfHung }, step, ports));
    if (reboots) await returnChecked(proof, "after", step, ports);
    else await requireChecks(machine, conditionsOf(proof.checks), "after", step, ports);
    await step.emit("compare it anew", driftCheckRequested, { machine });
    const boot = reboots ? ", with a reboot" : change.neverAsks ? "; some changes wait for its next boot" : "";
    return step.endsAs(undefined, `configuration ${change.from} to ${change.to}${boot}${wasCycled ? cycledText : ""}`);
  },
);

/** Reboots a drained machine, and waits until it is Ready with the configuration `to`. Returns whether that took a power cycle. */
async function restartInto(
  machine: string,
  { isAgreed, to }: { readonly to: string; readonly isAgreed: boolean },
  step: Step,
  ports: Pick<Ports, (typeof uses)[number]>,
): Promise<boolean> {
  await forfeitLeadership(machine, step, ports);
  const note = async (signal: AbortSignal) => ({
    bootId: await ports.talos.of(machine).bootId(signal),
    cold: ports.inventory.machine(machine).coldUpgrade === true,
  });
  const { bootId, cold } = await step.read("note its boot", note, { attempts: 60 });
  const restart = reboot(machine, bootId, cold ? "power-cycle" : "default", ports);
  await orBackInService(machine, step, ports, () => actWhenDrained("restart", restart, step, ports));
  const look = async (signal: AbortSignal) => {
    const now = await runningNow(machine, ports, signal);
    return now.bootId !== bootId && now.stage === "running" && now.ready ? await runningFingerprint(machine, ports, signal) : undefined;
  };
  const { cycle, found: runs } = await untilRebooted({ machine, bootId, cold, isAgreed }, { look, planned: to }, step, ports);
  if (runs === undefined) {
    step.endsAs("not-booted");
    throw new TerminalError(`${machine} has not come up with the new configuration in time. It stays cordoned`, {
      hint: cycle ? cycledInVain : `lightsout why ${machine}`,
    });
  }
  if (runs !== to) {
    throw new TerminalError(`${machine} has come up with the configuration ${runs} instead of ${to}. It stays cordoned`, {
      hint: `lightsout config diff ${machine}`,
    });
  }
  await requireServing(machine, step, ports);
  await untaint(machine, step, ports);
  return cycle !== undefined;
}
