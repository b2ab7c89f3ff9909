// The preview of a runbook without a `preview` trait, and its phases, from which the other previews are built.
import { drainStep, hasActed, isAsleep, lastDisruption, uncordonStep } from "#events";
import { hasDone, sawReady } from "../rules/journals.ts";
import { listDisksStep } from "../rules/missing-for-install.ts";
import type { PreviewRun, PreviewStep } from "../rules/preview.ts";
import { titleOf } from "../titles/mod.ts";
import { type ActOptions, remainingActs } from "./acts.ts";
import { checksDue, checksToCome } from "./checks.ts";
import { act, actWords, look, uncordon } from "./words.ts";

interface Options extends ActOptions {
  readonly drains?: boolean;
  /** The steps in the cluster after the actions. By default, a run that cordons its machine ends with `backInService`. */
  readonly ending?: readonly PreviewStep[];
}

/** Lists a runbook's `acts` in the usual order. If it cordons its machine, a drain comes before them and the return to service after. */
export function generalPreview(run: PreviewRun, options: Options = {}): PreviewStep[] {
  if (run.journal.some((entry) => entry.is === "asked" && entry.step === listDisksStep))
    return [...remainingActs(run, { ...options, only: ["boot-once", "power-on"] }), look("List its disks")];
  const { drains, ending, except = [] } = options;
  const cordons = run.spec.acts.includes("cordon");
  if (!run.hasCluster || !(cordons || ending)) return [...wakeFirst(run), ...remainingActs(run, options)];
  return [
    ...wakeFirst(run),
    ...(cordons ? outOfService(run, drains) : []),
    ...remainingActs(run, { ...options, except: [...except, "approve-serving"] }),
    ...(ending ?? backInService(run)),
  ];
}

export const wakeIfAsleep = ({ member }: PreviewRun): PreviewStep[] => (isAsleep(member?.entry) ? [act("Wake it")] : []);

export const wakeFirst = (run: PreviewRun): PreviewStep[] => (run.traits.wakesFirst ? wakeIfAsleep(run) : []);

/** A runbook that releases the pods of its machine does not drain it. */
const usuallyDrains = ({ request, spec }: PreviewRun): boolean => !request.hard && !spec.acts.includes("taint-out-of-service");

export function outOfService(run: PreviewRun, drains: boolean = usuallyDrains(run)): PreviewStep[] {
  const { journal } = run;
  const hasDrained = lastDisruption(journal) !== undefined || hasDone(journal, drainStep);
  return [
    ...(hasActed(journal, "cordon") ? [] : [act(actWords.cordon, "cordon")]),
    ...(drains && !hasDrained ? [act("Drain, if needed", "drain")] : []),
  ];
}

export function untilReady({ journal, member }: PreviewRun): PreviewStep[] {
  const gpus = member?.machine.gpus;
  return journal.some(sawReady) ? [] : [look(`Wait until Ready${gpus ? `, with ${gpus} of ${gpus} GPUs` : ""}`)];
}

export const uncordonOnce = ({ journal }: PreviewRun): PreviewStep[] => (hasDone(journal, uncordonStep) ? [] : [uncordon]);

export function backInService(run: PreviewRun): PreviewStep[] {
  if (run.spec.aim === "off") return [];
  const occasion = run.traits.checks;
  const [jobs, conditions] = checksToCome(occasion ? checksDue(run.member?.machine, occasion) : []);
  return [
    ...untilReady(run),
    // A kubelet requests its serving certificate only after it has joined the cluster.
    ...remainingActs(run, { only: ["approve-serving"] }),
    ...(occasion && occasion !== "recovery" ? [look(titleOf("it takes pods"))] : []),
    ...jobs,
    ...uncordonOnce(run),
    ...conditions,
  ];
}
