import { configApplyRequested, driftCheckRequested, RefusedError, TerminalError } from "#events";
import { defineFunction } from "./define.ts";
import { flawOf, stage, tryThenKeep } from "./fragments/apply-config.ts";
import { clearNextStart } from "./fragments/boot.ts";
import { checkBeforeChange, checkWhenDrained, conditionsOf, requireChecks, returnChecked } from "./fragments/checks.ts";
import { digestOf, readChange } from "./fragments/config-change.ts";
import { cordonAndDrain } from "./fragments/drain.ts";
import { finishOwnChange } from "./fragments/finish-upgrade.ts";
import { cycledText } from "./fragments/hung-reboot.ts";
import { restartInto } from "./fragments/restart-into.ts";
import { orBackInService, uncordon } from "./fragments/service.ts";
import { noteSleep } from "./fragments/sleeper.ts";
import { renewSnapshot, snapshotIfIndispensable } from "./fragments/small-cluster.ts";
import { changingPorts, wakeFirst } from "./fragments/wake-first.ts";
import { alreadyConfigured, storeStep } from "./rules/journals.ts";

/**
 * Give one machine the configuration that a rollout's plan has shown: on trial first wherever Talos accepts that, and with a drain only
 * before a reboot.
 */
export default defineFunction(
  {
    id: "config-apply",
    revision: 2,
    ifInterrupted: { after: ["apply-config", "os-reboot"] },
    on: configApplyRequested,
    uses: [...changingPorts, "storage", "snapshots"],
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
      const snapshot = await snapshotIfIndispensable(machine, step, ports);
      await cordonAndDrain(machine, step, ports);
      await renewSnapshot(snapshot, step, ports);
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
