// The previews of the runbooks that change the system, the configuration or the firmware of one machine.
import { hasActed } from "#events";
import { remainingActs } from "../../shared/previews/acts.ts";
import { checksDue, checksToCome } from "../../shared/previews/checks.ts";
import { backInService, generalPreview, outOfService, wakeFirst } from "../../shared/previews/general.ts";
import { act, actWords, look } from "../../shared/previews/words.ts";
import { hasDone, hungPrefix, snapshotStep, storeStep } from "../../shared/rules/journals.ts";
import { hasBmcThatCuts } from "../../shared/rules/ladder.ts";
import type { Preview, PreviewRun, PreviewStep } from "../../shared/rules/preview.ts";
import { allowsRepair } from "../../shared/rules/repair.ts";
import { titleOf } from "../../shared/titles/mod.ts";

const driftCheck = look("Check for drift");

export const previewUpgrade: Preview = (run) => {
  if (!run.hasCluster) return generalPreview(run);
  const [jobs] = checksToCome(hasActed(run.journal, "upgrade") ? [] : checksDue(run.member?.machine, "before"));
  const acts = remainingActs(run, { except: ["force-off", "power-on"] });
  return aroundReboot(run, withCycleIfHung(run, [...jobs, ...acts]));
};

export const previewConfigApply: Preview = (run) => {
  const machine = run.member?.machine;
  // The configuration is first applied on trial. A second step then makes it permanent.
  const isStored = run.journal.some((entry) => entry.is === "outcome" && entry.step === storeStep);
  const change = isStored ? [] : [act(actWords["apply-config"])];
  if (!run.request.reboot) {
    const [, conditions] = checksToCome(checksDue(machine, "after"));
    return [...wakeFirst(run), ...change, ...conditions, driftCheck];
  }
  const [jobs] = checksToCome(isStored ? [] : checksDue(machine, "before"));
  const acts = [...remainingActs(run, { only: ["boot-once"] }), ...change, ...remainingActs(run, { only: ["os-reboot"] })];
  return [...aroundReboot(run, withCycleIfHung(run, [...jobs, ...acts])), driftCheck];
};

/** Each firmware image, the BIOS settings and the drill repeat some of these actions, so all of them stay listed throughout the run. */
export const previewFirmwareUpdate: Preview = (run) => {
  const verbs = ["flash", "reset-controller", "set-bios", "os-shutdown", "power-on", "os-reboot"] as const;
  const acts = verbs.map((verb) => act(`${actWords[verb]}, if needed`));
  return [...aroundReboot(run, acts), driftCheck];
};

/** Adds the steps before and after a change that reboots. An etcd snapshot comes first if etcd would be down during the reboot. */
function aroundReboot(run: PreviewRun, change: readonly PreviewStep[]): PreviewStep[] {
  const snapshot = !hasDone(run.journal, snapshotStep) && run.isIndispensable() ? [look(titleOf(snapshotStep))] : [];
  return [...wakeFirst(run), ...snapshot, ...outOfService(run), ...change, ...backInService(run)];
}

/** Takes actions that end with a reboot, and adds the power cycle that follows only if the reboot hangs. */
function withCycleIfHung({ journal, member, request }: PreviewRun, acts: PreviewStep[]): PreviewStep[] {
  if (journal.some((entry) => "step" in entry && entry.step.startsWith(hungPrefix)))
    return (["force-off", "power-on"] as const).flatMap((verb) => (hasActed(journal, verb) ? [] : act(actWords[verb])));
  if (!member || !hasBmcThatCuts(member.machine)) return acts;
  const isApproved = request.cycleIfHung || allowsRepair(member.machine, "power-cycle");
  return [...acts, act(`Power-cycle it once if its reboot hangs${isApproved ? "" : ", after approval"}, if needed`)];
}
