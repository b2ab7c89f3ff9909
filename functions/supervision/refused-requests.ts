import {
  type BaseContext,
  builtinEvents,
  type Entry,
  functionsIn,
  lightsout,
  listed,
  overdueId,
  type Problem,
  type RunSummary,
  runCancelRequested,
  runOfSource,
} from "#events";

/** The requests of the site's functions that were not carried out. Nobody else would notice: `step.emit` does not wait for the outcome. */
export interface RefusedRequests {
  /** Takes each finished run, in the order in which they finished. */
  note(run: RunSummary): Promise<void>;
  /** One problem for each function. `isOpen` says whether a refusal of that function still counts. */
  problems(isOpen: (run: RunSummary, by: string) => boolean): Problem[];
}

export function followRefusedRequests({ bus, site, specs, store }: BaseContext): RefusedRequests {
  const byId = new Map(specs.map((spec) => [spec.id, spec]));
  /** For each requested function and key, the latest refused run of each requester. */
  const refused = new Map<string, Map<string, RunSummary>>();

  /** Loops and budgets have problems of their own. A function that only reacts to the end of a run has not been asked for anything. */
  const isRequest = ({ event, function: id, outcome }: RunSummary): boolean => {
    const spec = byId.get(id);
    if (!spec || outcome?.fault || runOfSource(site, event.source) === undefined) return false;
    if (spec.on.origin === "internal" && builtinEvents.includes(spec.on)) return false;
    return spec.own !== "added" || (spec.acts.length > 0 && !outcome?.idle);
  };
  const wasRefused = async ({ outcome, run }: RunSummary): Promise<boolean> =>
    outcome?.status === "cancelled"
      ? (await bus.since(runCancelRequested, run, 0)).some(({ event }) => event.id === overdueId(run))
      : outcome?.status === "refused";

  return {
    async note(run) {
      const what = `${run.function}/${run.key}`;
      // Somebody has done what was requested.
      if (run.outcome?.status === "ok") refused.delete(what);
      if (!isRequest(run) || !(await wasRefused(run))) return;
      const [first] = await store.log.read("journal", run.subject, { limit: 1 });
      const started = first?.data as Entry | undefined;
      const by = started?.is === "started" ? functionsIn(started.event).at(-1) : undefined;
      if (by !== undefined && byId.get(by)?.own === "added") refused.set(what, (refused.get(what) ?? new Map()).set(by, run));
    },
    problems(isOpen) {
      const open = [...refused.values()].flatMap((runs) => [...runs].filter(([by, run]) => isOpen(run, by)));
      return [...Map.groupBy(open, ([by]) => by)].map(([by, found]) => {
        const runs = found.map(([, run]) => run).toSorted((a, b) => a.updatedAt.localeCompare(b.updatedAt));
        const last = runs.at(-1) as RunSummary;
        const machines = [...new Set(runs.flatMap((run) => (byId.get(run.function)?.acts.length ? run.key : [])))].toSorted();
        const requests = listed([...new Set(runs.map((run) => run.function))].toSorted());
        return {
          kind: "function-refused",
          subject: by,
          severity: "normal",
          machines,
          what: `The function ${by} requested ${requests}${machines.length > 0 ? ` for ${listed(machines)}` : ""}, which was refused`,
          why: last.outcome?.detail ?? last.reason,
          commands: [lightsout("show", last.run), lightsout("functions pause", by)],
        };
      });
    },
  };
}
