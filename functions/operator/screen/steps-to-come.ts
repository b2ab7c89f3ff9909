import type { StepToCome } from "#adapters/operator/port.ts";
import { type Entry, type FunctionSpec, interruptionOf, type RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { generalPreview } from "../../shared/previews/general.ts";
import { act, actWords } from "../../shared/previews/words.ts";
import { isIndispensable } from "../../shared/probes/etcd-picture.ts";
import { isOfWake } from "../../shared/rules/journals.ts";
import type { PreviewMember, PreviewRun, PreviewStep } from "../../shared/rules/preview.ts";
import { traitsOf } from "../../shared/rules/traits.ts";

/** The sources needed to predict what a run will do. */
export interface PlanSources {
  readonly runtime: Pick<RuntimeContext, "specs">;
  readonly ports: Pick<Ports, "cluster" | "inventory" | "netboot" | "talos">;
  readonly isBuiltin: (spec: FunctionSpec) => boolean;
}

/** The actions that a run of this function can still perform, with the checks between them. */
export const stepsToCome = (...run: Parameters<typeof stepsOf>): StepToCome[] => stepsOf(...run).map(({ verb: _, ...step }) => step);

/** Only the actions of `stepsToCome`, for a one-line plan. Empty for a site's own function, whose order of actions is unknown. */
export function actsToCome(...[name, journal, member, sources]: Parameters<typeof stepsOf>): PreviewStep[] {
  const isBuiltin = sources.runtime.specs.some((spec) => spec.id === name && sources.isBuiltin(spec));
  return isBuiltin ? stepsOf(name, journal, member, sources).filter(({ is }) => is === "act") : [];
}

function stepsOf(name: string, journal: readonly Entry[], member: PreviewMember | undefined, sources: PlanSources): readonly PreviewStep[] {
  const { isBuiltin, ports, runtime } = sources;
  const [started] = journal;
  const spec = runtime.specs.find(({ id }) => id === name);
  if (!spec || started?.is !== "started" || interruptionOf(journal)) return [];
  const traits = traitsOf(spec);
  // A site's own function may perform each of its actions at any time, and more than once. This also holds for a replacement, so the
  // preview that it inherits is not used.
  if (!traits.runbook || !isBuiltin(spec))
    return spec.acts.map((verb) => act(actWords[verb].replace(/^./, (first) => `May ${first.toLowerCase()}`)));
  const { preview = generalPreview } = traits;
  return preview({
    spec,
    traits,
    member,
    request: started.event.data as PreviewRun["request"],
    journal: journal.filter((entry) => !isOfWake(entry)),
    hasCluster: !ports.cluster.absent && !member?.machine.hypervisor,
    hasTalos: !ports.talos.absent && !member?.machine.hypervisor,
    bootsFromImage: () => member !== undefined && bootsFromImage(member.name, ports),
    isIndispensable: () => member !== undefined && isIndispensable(member.name, ports),
  });
}

function bootsFromImage(machine: string, { netboot }: PlanSources["ports"]): boolean {
  try {
    return netboot.way(machine).by === "media";
  } catch {
    // The machine's network boot configuration is missing or wrong. The run itself reports that.
    return false;
  }
}
