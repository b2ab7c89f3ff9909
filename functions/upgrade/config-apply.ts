import { configApplyRequested, driftCheckRequested, listed, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { readUnapplied } from "../shared/probes/kernel-settings.ts";
import { storeStep, unappliedStep } from "../shared/rules/journals.ts";
import { passive } from "../shared/rules/traits.ts";
import { clearNextStart } from "../shared/steps/boot.ts";
import { checkBeforeChange, checkInService, checkWhenDrained } from "../shared/steps/checks.ts";
import { cordonAndDrain } from "../shared/steps/drain.ts";
import { orBackInService } from "../shared/steps/service.ts";
import { noteSleep } from "../shared/steps/sleeper.ts";
import { returnChecked } from "../shared/steps/uncordon-verified.ts";
import { wakeFirst } from "../shared/steps/wake-first.ts";
import { stage } from "./steps/apply-config.ts";
import { type ConfigChange, cannotApply, digestOf, readChange } from "./steps/config-change.ts";
import { correct } from "./steps/config-correction.ts";
import { flawOf } from "./steps/config-health.ts";
import { type Applying, tryThenKeep, untilTrialsEnd } from "./steps/config-trial.ts";
import { finishOwnChange } from "./steps/finish-upgrade.ts";
import { cycledText } from "./steps/hung-reboot.ts";
import { previewConfigApply } from "./steps/preview.ts";
import { keepPrevious, restartInto } from "./steps/restart-into.ts";
import { renewSnapshot, snapshotIfIndispensable } from "./steps/small-cluster.ts";
import { type ChangeRequest, waitForJobsBeforeDrain } from "./steps/wait-for-jobs.ts";

/** Apply a rollout's configuration to one machine. Uses Talos's try mode first where possible, and drains only before a reboot. */
export default defineRunbook(
  {
    id: "config-apply",
    revision: 7,
    ifInterrupted: { after: ["apply-config", "os-reboot"] },
    on: configApplyRequested,
    acts: ["cordon", "apply-config", "boot-once", "os-reboot", "force-off", "power-on", "mains-on"],
    certain: ["apply-config"],
    aim: "on",
    timeout: "4h",
    traits: {
      operation: "a configuration change",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "waits",
      mayRestartOneOfTwo: true,
      ifParentTimesOut: "cancel",
      wakesFirst: true,
      cyclesIfRebootHangs: true,
      checks: "after",
      label: "Configuring",
      phrases: passive("configured"),
      preview: previewConfigApply,
    },
  },
  async ({ event, step: initialStep, ports }) => {
    const { correction: isCorrection = false, cycleIfHung = false, digest, machine, reboot: reboots } = event.data;
    const step = await wakeFirst(event, await noteSleep(machine, initialStep, ports), initialStep, ports);
    await untilTrialsEnd(() => [machine], step, ports);
    const change = await step.read("see what differs", (signal) => readChange(machine, ports, signal));
    if (!change) {
      await finishOwnChange(machine, step, ports);
      step.endsAs("needless");
      return "it already runs the declared configuration";
    }
    requireAsApproved(machine, change, digest, reboots);
    if (!isCorrection) await requireHealthy(machine, change, step, ports);

    const unapplied = await step.read(unappliedStep, (signal) => readUnapplied(machine, ports, signal));
    const applying = { machine, change, unapplied, isCorrection, cycleIfHung };
    const wasCycled = await (isCorrection ? correct(applying, reboots, step, ports) : changeHealthy(event, applying, reboots, step, ports));
    await step.emit("compare it anew", driftCheckRequested, { machine });
    return step.endsAs(undefined, resultText(change, reboots, wasCycled));
  },
);

/** Refuses a change that the operator has not seen. The declared or the running configuration may have changed since the approval. */
function requireAsApproved(machine: string, change: ConfigChange, digest: string, reboots: boolean): void {
  if (digestOf(change) !== digest || (change.needsReboot && !reboots))
    throw cannotApply(machine, "the diff has changed since it was approved", `lightsout config apply ${machine} --plan`);
}

/** Refuses a machine that has become unhealthy since the plan, because its health could not show whether the change works. */
async function requireHealthy(machine: string, change: ConfigChange, step: Step, ports: Ports): Promise<void> {
  const flaw = await step.read("see that it serves", (signal) => flawOf(machine, change.from, ports, signal));
  if (flaw !== null) throw cannotApply(machine, flaw, `This has changed since the plan. To plan again: lightsout config apply ${machine}`);
}

/** Applies the change to a healthy machine. Returns whether its reboot hung and needed a power cycle. */
async function changeHealthy(event: ChangeRequest, applying: Applying, reboots: boolean, step: Step, ports: Ports): Promise<boolean> {
  const { change, machine } = applying;
  let proof = await checkBeforeChange(machine, step, ports, { drains: reboots });
  if (!reboots) {
    await tryThenKeep(applying, step, ports);
    await checkInService(proof, step, ports);
    return false;
  }
  const snapshot = await snapshotIfIndispensable(machine, step, ports);
  proof = (await waitForJobsBeforeDrain(event, step, ports)) ?? proof;
  await cordonAndDrain(machine, step, ports);
  await renewSnapshot(snapshot, step, ports);
  await checkWhenDrained(proof, step, ports);
  await clearNextStart(machine, step, ports);
  await keepPrevious(machine, step, ports);
  await orBackInService(machine, step, ports, async () => {
    if (change.needsReboot) await step.act(storeStep, stage(machine, change, ports));
    else await tryThenKeep(applying, step, ports);
  });
  const wasCycled = await restartInto(applying, proof, step, ports);
  await returnChecked(proof, "after", step, ports);
  return wasCycled;
}

function resultText(change: ConfigChange, reboots: boolean, wasCycled: boolean): string {
  const deferred = listed([...change.atBoot, ...(change.neverAsks ? ["possibly other changes"] : [])]);
  const boot = reboots ? ", with a reboot" : deferred && `; waiting for its next boot: ${deferred}`;
  return `configuration ${change.from} to ${change.to}${boot}${wasCycled ? cycledText : ""}`;
}
