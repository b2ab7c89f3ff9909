import type { Machine } from "#adapters/inventory/port.ts";
import type { StepToCome } from "#adapters/operator/port.ts";
import { type Entry, hasActed, type RepairLevel, repairDue, repairLevels } from "#events";
import { allowsRepair, decidedIn, meansOf } from "../../repair/rules/repair.ts";
import { titleOf } from "../../titles/mod.ts";
import { checksDue, checksToCome } from "./steps-of-checks.ts";

/** The remaining steps of a repair. A repair starts at the level that the diagnosis calls for, and escalates until a level helps. */
export function stepsOfRepair(journal: readonly Entry[], machine: Machine | undefined, hasTalos: boolean): StepToCome[] {
  const [started] = journal;
  if (!machine || started?.is !== "started") return [];
  const { level: named } = started.event.data as { readonly level?: RepairLevel };
  const { course, podsCanEnd = true } = decidedIn(journal);
  const now = course?.is === "try" ? course : undefined;
  const only = now?.doubt === "mends-nothing" ? now.level : named;
  // If only a reboot is allowed, a power cycle can still follow in its place, because an operator is asked to approve it.
  const mayFollow = (level: RepairLevel) =>
    started.event.type !== repairDue.type || allowsRepair(machine, level === "power-cycle" ? "reboot" : level);
  const levels = meansOf({ machine, hasTalos })
    .filter((level) => repairLevels.indexOf(level) >= repairLevels.indexOf(now?.level ?? "restart"))
    .filter((level) => (only ? level === only : level === now?.level || mayFollow(level)));
  const act = (what: string, isSure: boolean): StepToCome => ({ is: "act", what: isSure ? what : `${what}, if needed` });
  const approval = only || now?.level === "power-cycle" || allowsRepair(machine, "power-cycle") ? "" : ", after approval";
  const words: Readonly<Record<RepairLevel, string>> = {
    restart: `Restart ${now?.service ?? "its failed service"}`,
    reboot: titleOf("reboot through the firmware"),
    "power-cycle": `${podsCanEnd ? "Power-cycle" : "Power off, release pods and volumes, and power on"}${approval}`,
  };
  const of = (level: RepairLevel) => act(words[level], level === now?.level);
  const heavy = levels.filter((level) => level !== "restart");
  const goesDown = now !== undefined && now.level !== "restart";
  const [jobs, conditions] = checksToCome(checksDue(machine, "repair"));
  return [
    ...(levels.includes("restart") ? [of("restart")] : []),
    ...(heavy.length > 0 && !hasActed(journal, "cordon") ? [act(titleOf("cordon"), goesDown)] : []),
    ...(heavy.length > 0 && podsCanEnd ? [act(titleOf("drain"), false)] : []),
    ...heavy.map(of),
    { is: "look", what: titleOf("it serves, and the cause is gone") },
    ...(heavy.length > 0 ? jobs.map(({ what }) => act(what, goesDown)) : []),
    act(titleOf("uncordon"), goesDown),
    ...conditions,
  ];
}
