import { driftCheckRequested, firmwareUpdateRequested } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { changeText } from "../shared/rules/firmware/change.ts";
import { passive } from "../shared/rules/traits.ts";
import { clearNextStart } from "../shared/steps/boot.ts";
import { takingDown } from "../shared/steps/bring-back.ts";
import { checkBeforeChange, checkWhenDrained } from "../shared/steps/checks.ts";
import { detachedOrAgreed } from "../shared/steps/detached.ts";
import { cordonAndDrain } from "../shared/steps/drain.ts";
import { orBackInService } from "../shared/steps/service.ts";
import { returnChecked } from "../shared/steps/uncordon-verified.ts";
import { previewFirmwareUpdate } from "../upgrade/steps/preview.ts";
import { renewSnapshot, snapshotIfIndispensable } from "../upgrade/steps/small-cluster.ts";
import { waitForJobsBeforeDrain } from "../upgrade/steps/wait-for-jobs.ts";
import { applyImage, applySettings } from "./steps/apply.ts";
import { readApprovedChange, requireSameChange } from "./steps/plan.ts";
import { drillAgain, isDrillOutdated } from "./steps/power-cycle.ts";
import { keepingSettings } from "./steps/side-effects.ts";

/** Give one machine the firmware and BIOS settings that were approved in a rollout: drain, flash, restart, verify, and drill it again. */
export default defineRunbook(
  {
    id: "firmware-update",
    revision: 5,
    ifInterrupted: { after: ["flash", "set-bios", ...takingDown] },
    on: firmwareUpdateRequested,
    acts: ["cordon", "boot-once", "flash", "set-bios", "reset-controller", "os-shutdown", "power-off", "mains-on", "power-on", "os-reboot"],
    aim: "on",
    timeout: "12h",
    traits: {
      operation: "a firmware update",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "waits",
      mayRestartOneOfTwo: true,
      ifParentTimesOut: "cancel",
      checks: "after",
      label: "Updating firmware",
      phrases: passive("given the declared firmware"),
      preview: previewFirmwareUpdate,
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    const change = await readApprovedChange(event, step, ports);
    if (!change) {
      step.endsAs("needless");
      return "it already runs the declared firmware";
    }
    const earlyProof = await checkBeforeChange(machine, step, ports);
    const snapshot = await snapshotIfIndispensable(machine, step, ports);

    const proof = (await waitForJobsBeforeDrain(event, step, ports)) ?? earlyProof;
    await cordonAndDrain(machine, step, ports);
    await detachedOrAgreed(machine, step, ports);
    await renewSnapshot(snapshot, step, ports);
    await checkWhenDrained(proof, step, ports);
    await clearNextStart(machine, step, ports);
    await orBackInService(machine, step, ports, () => requireSameChange(machine, change, step, ports));

    const flash = async (): Promise<void> => {
      for (const update of change.updates) await applyImage(machine, update, change, step, ports);
    };
    await keepingSettings(machine, change, { flash, restore: () => applySettings(machine, change, step, ports) }, step, ports);
    if (change.updates.length > 0 || (await isDrillOutdated(machine, step, ports))) await drillAgain(machine, step, ports);
    await returnChecked(proof, "after", step, ports);
    await step.emit("check it for drift", driftCheckRequested, { machine });
    return step.endsAs(undefined, changeText(change));
  },
);
