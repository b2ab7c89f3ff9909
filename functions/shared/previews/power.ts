// The previews of the runbooks that power one machine on or off.
import { awaitsForceOff, fieldsOf } from "../rules/journals.ts";
import { hasBmcThatCuts } from "../rules/ladder.ts";
import { isCutByOutlets } from "../rules/mains.ts";
import type { Preview } from "../rules/preview.ts";
import { titleOf } from "../titles/mod.ts";
import { bmcVerbs, remainingActs } from "./acts.ts";
import { backInService, generalPreview, outOfService, uncordonOnce, untilReady, wakeIfAsleep } from "./general.ts";
import { act, actWords, look } from "./words.ts";

/** For a run that brings a machine into service that is new, or that another run has cordoned. */
export const previewStart: Preview = (run) => generalPreview(run, { ending: backInService(run) });

export const previewPowerOff: Preview = (run) =>
  generalPreview(run, { drains: !run.request.hard, except: run.request.fence ? [] : ["taint-out-of-service"] });

export const previewHypervisorLost: Preview = (run) => [
  ...remainingActs(run, {}),
  act("Power on each machine that it carries, if needed"),
  look("Verify each when the Kubernetes API responds"),
];

export const previewWake: Preview = (run) =>
  generalPreview(run, { ending: [...untilReady(run), ...uncordonOnce(run), ...remainingActs(run, { only: ["approve-serving"] })] });

export const previewSleep: Preview = (run) =>
  generalPreview(run, {
    drains: run.request.drain === true,
    ending: run.member?.scale?.node === "keep" ? [] : [act("Delete the Node until the machine wakes")],
  });

export const previewRevive: Preview = (run) =>
  generalPreview(run, {
    // The run has already tried to restart the BMC before it asks for approval.
    except: ["reset-controller"],
    optional: ["os-shutdown"],
    alwaysUsesOutlets: true,
    ending: run.member?.entry.want === "off" ? [] : backInService(run),
  });

/** A new boot disk is only configured. Otherwise, without a BMC that can power it off, a machine is rebuilt by a reset of Talos. */
export const previewRebuild: Preview = (run) => {
  const plans = run.journal.flatMap((entry) => (entry.is === "done" && fieldsOf(entry.result).disks) || []);
  if (fieldsOf(plans.at(-1)).isNewDisk) return generalPreview(run, { drains: false, except: [...bmcVerbs, "os-reset"] });
  if (!run.member || hasBmcThatCuts(run.member.machine)) return generalPreview(run);
  return generalPreview(run, { except: bmcVerbs, words: { "os-reset": titleOf("wipe its partitions") } });
};

export const previewDrill: Preview = (run) => {
  const forceOff = run.member && isCutByOutlets(run.member.machine) ? "Turn off the outlets without a shutdown" : actWords["force-off"];
  const cycles = [
    ...remainingActs(run, { except: ["os-reboot", "force-off"], alwaysUsesButton: true }),
    ...(awaitsForceOff(run.journal) ? [act(`${forceOff}, and power on again`)] : []),
  ];
  // Without a cluster, a drill calibrates nothing, so it needs no reboot.
  if (!run.hasCluster) return [...wakeIfAsleep(run), ...cycles];
  const reboot = remainingActs(run, { only: ["os-reboot"], optional: ["os-reboot"] });
  return [...wakeIfAsleep(run), ...outOfService(run), ...cycles, ...reboot, ...backInService(run)];
};
