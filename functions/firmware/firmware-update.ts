import { driftCheckRequested, firmwareUpdateRequested } from "#events";
import { changeText } from "./firmware/rules/change.ts";
import { applyImage, applySettings } from "./firmware/steps/apply.ts";
import { readApprovedChange, requireSameChange } from "./firmware/steps/plan.ts";
import { drillAgain, isDrillOutdated } from "./firmware/steps/power-cycle.ts";
import { keepingSettings } from "./firmware/steps/side-effects.ts";
import { clearNextStart } from "./fragments/boot.ts";
import { takingDown } from "./fragments/bring-back.ts";
import { checkBeforeChange, checkWhenDrained, returnChecked } from "./fragments/checks.ts";
import { detachedOrAgreed } from "./fragments/detached.ts";
import { cordonAndDrain } from "./fragments/drain.ts";
import { orBackInService } from "./fragments/service.ts";
import { previewFirmwareUpdate } from "./previews/changes.ts";
import { passive } from "./rules/traits.ts";
import { defineRunbook } from "./runbook.ts";
import { renewSnapshot, snapshotIfIndispensable } from "./upgrade/steps/small-cluster.ts";

/** Give one machine the firmware and BIOS settings that were approved in a rollout: drain, flash, restart, verify, and drill it again. */
export default defineRunbook(
  {
    id: "firmware-update",
    revision: 3,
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
    const proof = await checkBeforeChange(machine, step, ports);
    const snapshot = await snapshotIfIndispensable(machine, step, ports);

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
