import { type RepairLevel, repairLevels, repairRequested } from "#events";
import type { Cure, SicknessKind, SicknessOptions } from "#functions/testing/mod.ts";
import { createDice } from "#test/fuzz/mutate.ts";
import { forDuration } from "./faults.ts";
import type { Happening, Kind } from "./happenings.ts";
import { newestReason, type requestInvariants, takesAway } from "./invariants.ts";
import type { Sent } from "./observed.ts";
import { order } from "./people.ts";
import type { Scene } from "./scene.ts";
import { ago } from "./story.ts";

/** How far Lightsout may go for the sick machines of each pool. */
export type Repairs = Readonly<Record<"control" | "general" | "gpu", RepairLevel | "report">>;

const levels = ["report", ...repairLevels] as const;

export function repairsOf(seed: number): Repairs {
  const dice = createDice(seed + 19_000_000);
  const draw = () => levels[dice(levels.length)] ?? "report";
  return { control: draw(), general: draw(), gpu: draw() };
}

/** A sickness that lasts no longer than this passes by itself. Others stay until they are cured. */
const shortSeconds = 240;

function fallSick(scene: Scene, machine: string, kind: SicknessKind, options: SicknessOptions, lasts: number): void {
  const { later, observed, world } = scene;
  const { facts, sickness, up } = world.machine(machine);
  if (!up() || (facts.gpus === 0 && (kind === "missing-gpus" || kind === "failed-extension"))) return;
  observed.failed(machine);
  sickness.begin(kind, options);
  const begun = sickness.of(kind);
  if (lasts <= shortSeconds) later(lasts, () => mend(scene, machine, kind));
  const noteRestart = () => {
    if (!begun || !sickness.all().includes(begun)) return;
    observed.failed(machine);
    later(begun.everyMs / 1000, noteRestart);
  };
  if (kind === "keeps-restarting") noteRestart();
}

/** Ends a sickness without Lightsout. The machine may restart for that. */
export function mend({ observed, world }: Scene, machine: string, kind?: SicknessKind): void {
  const { sickness } = world.machine(machine);
  if (sickness.all().length > 0) observed.failed(machine);
  sickness.mend(kind);
}

/** @param cures what may cure it; `nth` chooses one */
function sickness(weight: number, kind: SicknessKind, cures: readonly Cure[], more: (nth: number) => SicknessOptions = () => ({})): Kind {
  const optionsOf = (nth: number): SicknessOptions => ({ curedBy: cures[nth % cures.length] ?? "hands", ...more(nth) });
  const end = (happening: Happening) => (happening.lasts <= shortSeconds ? `, ${forDuration(happening)}` : "");
  return {
    weight,
    happen: (scene, { lasts, machine, nth }) => fallSick(scene, machine, kind, optionsOf(nth), lasts),
    tell: (happening) => `${happening.machine} falls sick: ${kind} ${JSON.stringify(optionsOf(happening.nth))}${end(happening)}`,
  };
}

const anyCure: readonly Cure[] = ["restart", "reboot", "power-cycle", "hands"];
const parts = ["supply", "fan", "memory", "drive"] as const;

/** Machines that answer and do not serve, or will not after their next reboot. */
export const inSickness = {
  "its kubelet dies": sickness(6, "dead-kubelet", anyCure),
  "its runtime hangs": sickness(6, "hung-runtime", anyCure.slice(1)),
  "its disk dies": sickness(2, "dead-disk", ["hands"]),
  "its disk is full": sickness(2, "full-disk", ["hands"]),
  flaps: sickness(2, "flapping", anyCure.slice(1)),
  "keeps restarting": sickness(2, "keeps-restarting", ["hands"]),
  "lacks GPUs": sickness(4, "missing-gpus", anyCure.slice(1), (nth) => (nth % 2 ? { count: 1 } : {})),
  "an extension fails": sickness(3, "failed-extension", anyCure),
  "keeps a startup taint": sickness(2, "startup-taint", ["reboot", "hands"]),
  "waits for the time": sickness(2, "waits-for-time", ["hands"], (nth) => ({ atNextStart: nth % 2 === 1 })),
  "gets another address": sickness(2, "new-address", ["hands"], (nth) => ({ address: `10.0.21.${nth + 1}`, atNextStart: nth % 2 === 1 })),
  "a part fails": sickness(2, "failed-part", ["hands"], (nth) => ({ part: parts[nth % parts.length] ?? "fan" })),
  "will hang at shutdown": sickness(3, "hangs-at-shutdown", ["power-cycle"]),
  "will hang in kexec": sickness(2, "hangs-in-kexec", ["hands"]),
  "a runtime hangs everywhere": {
    weight: 1,
    happen(scene, { lasts }) {
      for (const { facts, name } of scene.world.machines())
        if (facts.role === "worker") fallSick(scene, name, "hung-runtime", { curedBy: "hands" }, lasts);
    },
    tell: () => "the container runtime hangs on every worker, and no restart helps",
  },
  repair: order(2, repairRequested.type, "lightsout repair %"),
} satisfies Record<string, Kind>;

/** The level of a repair to which a request belongs. */
const levelOf = ({ verb }: Sent): RepairLevel | undefined =>
  verb === "service-restart" ? "restart" : verb === "os-reboot" ? "reboot" : takesAway.has(verb) ? "power-cycle" : undefined;

export const repairInvariants: typeof requestInvariants = {
  "no repair goes further than its pool allows, unless somebody agrees"(sent, { observed, world }) {
    if (sent.function !== "repair") return undefined;
    const { repair = "report" } = world.machine(sent.machine).facts;
    const isAgreed = observed.runs.get(sent.run)?.yes.some((question) => question.includes("Try a power cycle?"));
    const isTooFar = repair === "report" || (!isAgreed && levels.indexOf(levelOf(sent) ?? "report") > levels.indexOf(repair));
    return isTooFar ? `${sent.verb} reaches ${sent.machine}, whose pool has repair: ${repair}` : undefined;
  },

  /** Repair and recovery share one cut. */
  "each level of a repair is tried once for one cause"(sent, { observed }) {
    const level = levelOf(sent);
    const isUnasked = ({ function: name }: Sent) => name === "repair" || name === "node-lost";
    if (level === undefined || !isUnasked(sent)) return undefined;
    const reason = newestReason(sent, observed);
    // A request that has had no effect may be followed by another.
    const tookEffect = (other: Sent) =>
      level === "restart" || (level === "reboot" ? other.run !== sent.run || other.boot < sent.boot : other.offs < sent.offs);
    // A machine with only outlets is shut down before they are switched off.
    const isSameCut = (other: Sent) => sent.verb === "mains-off" && other.run === sent.run && other.boot === sent.boot;
    const earlier = observed.sent.find(
      (other) =>
        other !== sent &&
        other.machine === sent.machine &&
        isUnasked(other) &&
        levelOf(other) === level &&
        other.at > reason &&
        !observed.except("ignored-request", !tookEffect(other)) &&
        !observed.except("several-outlets", isSameCut(other)),
    );
    return earlier && `${sent.verb} reaches ${sent.machine}, which got ${earlier.verb} for the same cause ${ago(sent.at - earlier.at)} ago`;
  },
};
