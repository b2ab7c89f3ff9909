import type { Clock } from "../util/clock.ts";
import { withinOr } from "../util/time-limits.ts";
import { traitsOf } from "./kinds.ts";
import { type Attention, type AttentionEntry, byImportance } from "./list.ts";
import { type Problem, problemId } from "./problem.ts";
import { renderProblem } from "./render.ts";

/** A problem of Lightsout itself, which this process knows without its store. */
export interface LocalProblem extends Omit<Problem, "afterMs"> {
  /**
   * Set if the stored attention list or its notifications cannot be trusted meanwhile. The heartbeat then stops, and people are notified
   * directly.
   */
  readonly blocking?: true;
}

/** The problems that one Lightsout instance keeps in memory. Reading them cannot fail or hang. */
export interface LocalProblems {
  /** Replaces the problems of a source by a function that returns the current ones. */
  report(source: string, current: () => readonly LocalProblem[]): void;
  all(): (LocalProblem & { readonly since: string })[];
  /** Adds the problems to entries of the stored list, in place of their symptoms. Among equally important entries, the local ones come first. */
  addTo(stored: readonly AttentionEntry[]): AttentionEntry[];
}

const rank = { urgent: 0, normal: 1, news: 2 };

const explains = (cause: LocalProblem, entry: AttentionEntry): boolean =>
  rank[cause.severity] <= rank[entry.severity] && (traitsOf(cause.kind).explains ?? []).some((kind) => kind === entry.kind);

/** Creates an empty set of sources. */
export function createLocalProblems(clock: Clock): LocalProblems {
  const sources = new Map<string, () => readonly LocalProblem[]>();
  let firstSeen = new Map<string, string>();
  const all: LocalProblems["all"] = () => {
    const found = [...sources.values()].flatMap((current) => current());
    const dated = found.map((problem) => ({ since: firstSeen.get(problemId(problem)) ?? new Date(clock.now()).toISOString(), ...problem }));
    firstSeen = new Map(dated.map((problem) => [problemId(problem), problem.since]));
    return dated;
  };
  return {
    report: (source, current) => void sources.set(source, current),
    all,
    addTo(stored) {
      const problems = all();
      const local = problems.map((problem) => ({ ...renderProblem(problem), since: problem.since }));
      const entries = [...local, ...stored.filter(({ id }) => !firstSeen.has(id))];
      const blocking = new Set(problems.filter((problem) => problem.blocking).map(problemId));
      // Nothing is done about a machine that is down while Lightsout itself is blocked.
      const weighed = (entry: AttentionEntry): AttentionEntry => (blocking.has(entry.id) ? { ...entry, down: true } : entry);
      return entries
        .filter((entry) => !problems.some((problem) => explains(problem, entry)))
        .toSorted((one, other) => byImportance(weighed(one), weighed(other)));
    },
  };
}

/** How long a list waits for a store that may be the problem. */
const storeTimeoutMs = 2000;

/** Adds the local problems to an attention list. With a blocking problem, the list is returned even if the store cannot be read. */
export function withLocalProblems(attention: Attention, problems: LocalProblems, clock: Clock): Attention {
  return {
    ...attention,
    async all() {
      if (!problems.all().some(({ blocking }) => blocking)) return problems.addTo(await attention.all());
      const stored = await withinOr(clock, storeTimeoutMs, attention.all(), undefined).catch(() => undefined);
      // If the problem has ended meanwhile, a list without the stored entries would be a false all-clear.
      return problems.addTo(stored ?? (problems.all().some(({ blocking }) => blocking) ? [] : await attention.all()));
    },
  };
}
