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

/**
 * Tracks the requests of the site's functions that were not carried out. They would otherwise go unnoticed, because `step.emit` does not
 * wait for the outcome.
 */
export interface RefusedRequests {
  /** Call this with each finished run, in the order in which the runs finished. */
  note(run: RunSummary): Promise<void>;
  /** Returns one problem for each requesting function. `isOpen` says whether a refusal of that function's request still counts. */
  problems(isOpen: (run: RunSummary, by: string) => boolean): Problem[];
}

export function followRefusedRequests({ bus, site, specs, store }: BaseContext): RefusedRequests {
  const byId = new Map(specs.map((spec) => [spec.id, spec]));
  /** For each requested function and key, the latest refused run of each requester. */
  const refused = new Map<string, Map<string, RunSummary>>();

  /**
   * Whether another run requested this run. Runs that a loop limit or a budget refused are left out, because they have their own problems.
   * So are functions that only react to an internal event, such as the end of a run, because nothing was requested of them.
   */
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
      // A later run has done the requested work, so the earlier refusals no longer matter.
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
