import { hasActed, type RepairLevel, repairDue, repairLevels } from "#events";
import { checksDue, checksToCome } from "../../shared/previews/checks.ts";
import { act, look } from "../../shared/previews/words.ts";
import { gpuJobsStep } from "../../shared/rules/journals.ts";
import type { PreviewRun, PreviewStep } from "../../shared/rules/preview.ts";
import { allowsRepair, decidedIn, meansOf } from "../../shared/rules/repair.ts";
import { titleOf } from "../../shared/titles/mod.ts";

const step = (what: string, isSure: boolean): PreviewStep => act(isSure ? what : `${what}, if needed`);

/** The remaining steps of a repair. A repair starts at the level that the diagnosis calls for, and escalates until a level helps. */
export function previewRepair({ hasTalos, journal, member, request, spec }: PreviewRun): PreviewStep[] {
  if (!member) return [];
  const { machine } = member;
  const { course, gpuJobsWait, podsCanEnd = true } = decidedIn(journal);
  const now = course?.is === "try" ? course : undefined;
  const only = now?.doubt === "mends-nothing" ? now.level : request.level;
  // If only a reboot is allowed, a power cycle can still follow in its place, because an operator is asked to approve it.
  const mayFollow = (level: RepairLevel) =>
    spec.on.type !== repairDue.type || allowsRepair(machine, level === "power-cycle" ? "reboot" : level);
  const levels = meansOf({ machine, hasTalos })
    .filter((level) => repairLevels.indexOf(level) >= repairLevels.indexOf(now?.level ?? "restart"))
    .filter((level) => (only ? level === only : level === now?.level || mayFollow(level)));
  const approval = only || now?.level === "power-cycle" || allowsRepair(machine, "power-cycle") ? "" : ", after approval";
  const words: Readonly<Record<RepairLevel, string>> = {
    restart: `Restart ${now?.service ?? "its failed service"}`,
    reboot: titleOf("reboot through the firmware"),
    "power-cycle": `${podsCanEnd ? "Power-cycle" : "Power off, release pods and volumes, and power on"}${approval}`,
  };
  const of = (level: RepairLevel) => step(words[level], level === now?.level);
  const heavy = levels.filter((level) => level !== "restart");
  const goesDown = now !== undefined && now.level !== "restart";
  const [jobs, conditions] = checksToCome(checksDue(machine, "repair"));
  const hasFoundJobs = journal.some((entry) => "step" in entry && entry.step.endsWith(gpuJobsStep));
  return [
    ...(levels.includes("restart") ? [of("restart")] : []),
    ...(heavy.length > 0 && !hasActed(journal, "cordon") ? [step(titleOf("cordon"), goesDown)] : []),
    ...(goesDown && gpuJobsWait && !hasFoundJobs ? [look(`Wait up to ${gpuJobsWait} for its GPU jobs`)] : []),
    ...(heavy.length > 0 && podsCanEnd ? [step(titleOf("drain"), false)] : []),
    ...heavy.map(of),
    look(titleOf("it serves, and the cause is gone")),
    ...(heavy.length > 0 ? jobs.map(({ what }) => step(what, goesDown)) : []),
    step(titleOf("uncordon"), goesDown),
    ...conditions,
  ];
}
