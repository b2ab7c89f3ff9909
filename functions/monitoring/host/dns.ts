import type { Resolver } from "#adapters/dns/port.ts";
import { encodeToken, lightsout, listed, minuteMs, type Problem, problemId, type RuntimeContext, type SiteController } from "#events";

/** A problem is reported only after this many failed rounds in a row, so that the restart of a DNS server does not notify anyone. */
const minRounds = 3;

/**
 * Resolves the names that Lightsout needs ahead of time, because a chat service might otherwise first be looked up during an emergency.
 * Saves their addresses, and reports lookups that keep failing.
 */
export function dnsController(
  { localProblems, picture }: Pick<RuntimeContext, "localProblems" | "picture">,
  resolver: Resolver,
  names: readonly string[],
  host: string,
): SiteController {
  let current: readonly Problem[] = [];
  let rounds = 0;
  localProblems.report("dns", () => current);
  /** A problem that was listed before a reload or restart needs no new confirmation. */
  const wasListed = async (problem: Problem): Promise<boolean> => (await picture.records("attention")).has(encodeToken(problemId(problem)));
  return {
    name: "dns",
    task: "save the addresses that it needs while DNS is down",
    runsOn: "all",
    // The runs that a stopping instance waits for still resolve host names.
    outlivesWorker: true,
    // Every minute for up to 2,000 names, rising to every five minutes at 10,000 names.
    everyMs: minuteMs * Math.min(5, Math.max(1, names.length / 2000)),
    async reconcile({ signal }): Promise<number | undefined> {
      await resolver.refresh(names, signal);
      if (!resolver.save()) throw new Error("neither the state folder nor the temporary folder can be written");
      const problem = dnsProblem(resolver, names, host);
      rounds = problem ? rounds + 1 : 0;
      current = problem && (rounds >= minRounds || (await wasListed(problem))) ? [problem] : [];
      return problem && minuteMs;
    },
  };
}

function dnsProblem({ failureOf, known }: Resolver, names: readonly string[], host: string): Problem | undefined {
  // A name that has never resolved and does not exist is a typo. It is reported as a problem of the BMC or chat that uses it.
  const failing = names.filter((name) => failureOf(name) !== undefined && (failureOf(name) !== "ENOTFOUND" || known(name).length > 0));
  if (failing.length === 0) return undefined;
  const unknown = failing.filter((name) => known(name).length === 0);
  const effect = unknown.length === 0 ? "Lightsout uses the last known addresses" : `no address is known for ${listed(unknown)}`;
  return {
    kind: "dns",
    subject: host,
    severity: "normal",
    machines: [],
    what: `DNS lookups fail on ${host}: ${effect}`,
    why: `Cannot resolve ${listed(failing)} (${[...new Set(failing.map(failureOf))].join(", ")})`,
    hands: `Check the DNS servers of ${host}, and their records for these names`,
    commands: [lightsout("doctor")],
  };
}
