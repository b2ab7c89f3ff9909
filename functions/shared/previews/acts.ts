import { noMains } from "#adapters/power/port.ts";
import { type ActVerb, hasActed } from "#events";
import { cutQuestion, fieldsOf, lastFinding, wentOff } from "../rules/journals.ts";
import { hasOnlyOutlets, isCutByOutlets } from "../rules/mains.ts";
import type { PreviewRun, PreviewStep } from "../rules/preview.ts";
import { wakesOnly } from "../rules/ways.ts";
import { titleOf } from "../titles/mod.ts";
import { act, actWords, look } from "./words.ts";

const offVerbs: readonly ActVerb[] = ["os-shutdown", "power-off", "force-off", "mains-off"];
const optionalVerbs: readonly ActVerb[] = ["power-off", "force-off", "boot-once", "approve-serving"];
export const bmcVerbs: readonly ActVerb[] = ["power-off", "force-off", "boot-once", "power-on"];

/** How a runbook's actions differ from the usual rules. */
export interface ActOptions {
  readonly only?: readonly ActVerb[];
  readonly except?: readonly ActVerb[];
  /** Further actions that the run may skip. */
  readonly optional?: readonly ActVerb[];
  readonly words?: Partial<Record<ActVerb, string>>;
  /** The run turns off the outlets even if the machine has a BMC. */
  readonly alwaysUsesOutlets?: boolean;
  /** The run may press the power button even if it turns off the outlets. */
  readonly alwaysUsesButton?: boolean;
}

/** The declared actions that the run can still perform, except the cordon. */
export function remainingActs(run: PreviewRun, options: ActOptions = {}): PreviewStep[] {
  const { request, spec } = run;
  const { only = spec.acts, except = [], optional = [], words } = options;
  const leftOut = ["cordon", ...except, ...ruledOut(run), ...unusedPowerActs(run, options), ...pastActs(run)];
  const verbs = inOrder(run).filter((verb) => spec.acts.includes(verb) && only.includes(verb) && !leftOut.includes(verb));
  // A machine may start by itself when its outlets are turned on, and turning the outlets off releases its pods and volumes only if a
  // drill has verified them.
  const mayBeSkipped = [...optionalVerbs, ...optional, ...(verbs.includes("mains-on") ? ["power-on", "taint-out-of-service"] : [])];
  return verbs.flatMap((verb) => {
    const isSure = !mayBeSkipped.includes(verb) || spec.certain.includes(verb) || (request.hard && verb === "force-off");
    const step = act(`${words?.[verb] ?? actWords[verb]}${isSure ? "" : ", if needed"}`, verb);
    return verb === "taint-out-of-service" ? [look(titleOf("read Off a second time")), step] : [step];
  });
}

/**
 * The actions in the order of this run. A machine that boots from virtual media wipes its own disk before it restarts. Any other machine is
 * wiped later, by the system that it boots from the network.
 */
function inOrder({ bootsFromImage, spec }: PreviewRun): ActVerb[] {
  const all = Object.keys(actWords) as ActVerb[];
  if (!spec.acts.includes("os-reset") || bootsFromImage()) return all;
  return all.flatMap((verb) => (verb === "os-reset" ? [] : verb === "configure" ? (["os-reset", verb] as const) : verb));
}

/** The actions that the request or the machine rules out. */
function ruledOut({ journal, member, request, spec, traits }: PreviewRun): ActVerb[] {
  const verbs: ActVerb[] = member?.machine.role === "worker" ? ["etcd-remove-member"] : [];
  if (member && !member.machine.bmc) verbs.push(...bmcVerbs);
  if (member && wakesOnly(member.machine)) verbs.push("power-off", "force-off", "boot-once");
  if (request.hard === true) verbs.push("os-shutdown", "power-off");
  if (request.hard === false) verbs.push("force-off");
  // The power button is pressed before a forced power-off only if the unresponsive machine still answers a probe.
  const probed = lastFinding(journal);
  if (probed && !fieldsOf(probed.result).isReachable) verbs.push("power-off");
  const isOnByThen = member?.power?.state === "on" || traits.wakesFirst;
  if (isOnByThen && !spec.acts.some((verb) => offVerbs.includes(verb))) verbs.push("power-on");
  return verbs;
}

/** The outlet actions that the run will not perform, and the BMC actions that the outlets replace. */
function unusedPowerActs({ journal, member, request, spec }: PreviewRun, options: ActOptions): ActVerb[] {
  if (!member?.machine.mains) return ["mains-off", "mains-on"];
  const { machine, power } = member;
  const isAsked = journal.some((entry) => entry.is === "asked" && entry.step === cutQuestion);
  const isHard = request.hard === true || spec.certain.includes("force-off");
  const needsOutlets = isAsked || options.alwaysUsesOutlets || hasOnlyOutlets(machine) || (isCutByOutlets(machine) && isHard);
  if (!needsOutlets || !spec.acts.includes("mains-off")) {
    const areOutletsOff = power?.state === "off" && (isCutByOutlets(machine) || power.raw === noMains);
    return spec.aim !== "off" && areOutletsOff ? ["mains-off"] : ["mains-off", "mains-on"];
  }
  const verbs: ActVerb[] = ["force-off"];
  if (!options.alwaysUsesButton) verbs.push("power-off");
  if (spec.aim === "off") verbs.push("mains-on");
  return verbs;
}

/** The actions that the run has already performed or skipped. */
function pastActs({ journal, spec: { acts } }: PreviewRun): ActVerb[] {
  const past = acts.filter((verb) => hasActed(journal, verb));
  // An installation may power a machine on to read its disks, and power it off and on again later.
  if (acts.includes("configure") && !past.includes("configure")) return [];
  if (journal.some(wentOff) || past.includes("force-off") || past.includes("mains-off")) past.push("os-shutdown", "power-off", "force-off");
  if (past.includes("power-on") || past.includes("mains-on")) past.push(...offVerbs, "taint-out-of-service", "boot-once", "os-reset");
  return past;
}
