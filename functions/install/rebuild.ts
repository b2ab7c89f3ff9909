import { rebuildRequested } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewRebuild } from "../shared/previews/power.ts";
import { passive } from "../shared/rules/traits.ts";
import { noteChecks, requireRebuildJobs } from "../shared/steps/checks.ts";
import { proveJoined } from "../shared/steps/joined.ts";
import { noteBootId } from "../shared/steps/service.ts";
import { restoreIfAsleep } from "../shared/steps/sleeper.ts";
import { takeSnapshot } from "../shared/steps/snapshot.ts";
import { returnChecked } from "../shared/steps/uncordon-verified.ts";
import { decommission, requireDispensable, requireRebuildable, takeOut } from "./steps/decommission.ts";
import { withBootedCopy } from "./steps/followed.ts";
import { installMachine, prepareBoot } from "./steps/install.ts";
import { requireInstaller } from "./steps/rebuilt-system.ts";
import { leaveEtcdFirst, resetMachine } from "./steps/reset.ts";
import { agreeToWipe } from "./steps/wipe-question.ts";

/** Wipe a machine and reinstall it as declared, reset it if it has no BMC, or install its new boot disk. Runs all checks first, and asks for approval of the disks to wipe. */
export default defineRunbook(
  {
    id: "rebuild",
    revision: 7,
    ifInterrupted: { after: ["etcd-remove-member", "os-reset", "force-off", "boot-once", "power-on", "configure"] },
    on: rebuildRequested,
    acts: ["cordon", "etcd-remove-member", "os-reset", "force-off", "boot-once", "power-on", "configure", "approve-serving"],
    aim: "on",
    timeout: "12h",
    traits: {
      operation: "a rebuild",
      worksOn: "machine",
      takesOverFrom: ["node-lost", "recover", "control-plane-lost"],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      checks: "rebuild",
      label: "Rebuilding",
      phrases: passive("rebuilt"),
      preview: previewRebuild,
    },
  },
  async ({ event, step, ports: given }) => {
    const { lastBooted, machine } = event.data;
    const ports = lastBooted ? withBootedCopy(given) : given;
    await step.read("its configuration is right", () => requireRebuildable(machine, ports));
    await requireRebuildJobs(machine, step, ports);
    const found = await agreeToWipe(machine, step, ports);
    const { isNewDisk, reset } = found.disks;
    const profile = reset || isNewDisk ? undefined : await prepareBoot(machine, true, step, ports, found.system);
    if (found.system && found.answers) await requireInstaller(machine, found.system, step, ports);
    await requireDispensable(machine, found, step, ports);
    const isControlPlane = ports.inventory.machine(machine).role === "control-plane";
    const snapshot = isControlPlane ? await takeSnapshot(step, ports) : undefined;

    const bootBefore = await noteBootId(machine, step, ports);
    await restoreIfAsleep(machine, step, ports);
    if (reset) await resetMachine(machine, { found, reset, snapshot }, step, ports);
    else if (profile) {
      const checked = await decommission(machine, { found, profile, snapshot }, step, ports);
      await installMachine(machine, { is: "off", profile, checked }, found.disks, step, ports);
    } else {
      const takenOut = await takeOut(machine, { found }, step, ports);
      await leaveEtcdFirst(machine, takenOut, snapshot, step, ports);
      await installMachine(machine, { is: "maintenance" }, found.disks, step, ports);
    }
    if (isControlPlane) await step.run("it has no old etcd data", () => ports.restrictions.setOldEtcd(machine, undefined));
    await proveJoined(machine, step, ports, bootBefore);
    await returnChecked({ machine, checks: await noteChecks(machine, step, ports), agents: {} }, "rebuild", step, ports);
  },
);
