import { hasEnded, isShuttingDown, workloadsOn } from "#adapters/cluster/port.ts";
import { diagnosisCodes, type OutageCause } from "#adapters/operator/port.ts";
import { createRuns, createStorms, ignoreDeviceFailure, type RuntimeContext, readJournal } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { type MachineFacts, statusOf } from "../../shared/fleet/status.ts";
import { maintenanceMarks } from "../../shared/rules/maintenance.ts";
import type { MachineLog, OutageRecord, Span } from "../../shared/rules/outage.ts";
import { lateMs } from "../../shared/rules/recovery/evidence.ts";
import { fleet } from "../../shared/rules/storms.ts";
import { newVersionsAt } from "./rules/machine-log.ts";
import {
  causeInRuns,
  enderOf,
  hasDisrupted,
  hasFailed,
  type JournaledRun,
  podsFreedAt,
  recoveryWithoutApiAt,
  treatedAsFailedAt,
  waitsIn,
  wasFoundOff,
} from "./rules/runs.ts";
import type { Sighting } from "./sightings.ts";

/** Derives the fields of an outage from the machine's facts and journals. */
export interface Describer {
  /** @param cause overrides what the journals and the Node suggest */
  begin(log: MachineLog, sighting: Sighting, facts: MachineFacts, cause?: OutageCause): Promise<OutageRecord>;
  /** The fields that change while an outage lasts. With `end`, their final values. */
  update(outage: OutageRecord, facts: MachineFacts, end?: Sighting): Promise<Partial<OutageRecord>>;
}

const maxWorkloads = 30;
/** A machine can renew its lease for this long after the run that shut it down has ended. */
const shutdownMs = 60_000;

/**
 * When a sighting's state began. If it began before the watch, use the time of the Node's last Ready transition, which Kubernetes records
 * even while Lightsout is not watching.
 */
function timeOf({ at, isFirst, node }: Sighting, after: number): { readonly at: number; readonly isPartial?: true } {
  if (!isFirst) return { at };
  const unnoticedMs = node?.ready === "unknown" ? (node.leaseSeconds ?? 40) * 1000 : 0;
  const dated = Date.parse(node?.readySince ?? "") - unnoticedMs;
  return dated > after && dated <= at ? { at: dated } : { at, isPartial: true };
}

function causeOnNode({ node }: Sighting, facts: MachineFacts, site: string): Pick<OutageRecord, "cause" | "planned"> {
  const marked = node ?? facts.node;
  if (facts.hold || (marked && maintenanceMarks(marked, site).length > 0)) return { planned: true, cause: "maintenance" };
  if (node && isShuttingDown(node)) return { planned: true, cause: "announced" };
  if (!node && !facts.node) return { planned: false, cause: "no-node" };
  return { planned: false, cause: node?.ready === "false" ? "not-ready" : "silent" };
}

/**
 * Diagnosis codes are ordered from cause to symptom, and the first that applies is kept. `restarting` and `flapping` are ignored, because
 * they describe a series of outages and not this one.
 */
function diagnosedCause({ bootId, cause }: OutageRecord, facts: MachineFacts): OutageCause {
  const { diagnosis, power } = statusOf(facts);
  const isBooting = facts.node?.ready !== "false" || facts.node.bootID !== bootId;
  const diagnosed = diagnosis && (diagnosis.lasting || !isBooting) ? diagnosis.code : undefined;
  const candidates = [cause, power === "off" && "off", diagnosed !== "restarting" && diagnosed !== "flapping" && diagnosed];
  return diagnosisCodes.some((code) => code === cause) ? (diagnosisCodes.find((code) => candidates.includes(code)) ?? cause) : cause;
}

export function createDescriber({ clock, picture, site, store }: RuntimeContext, { cluster }: Pick<Ports, "cluster">): Describer {
  const index = createRuns(store);

  async function runsSince(since: number, machine: string): Promise<JournaledRun[]> {
    const runs = (await index.since(since - shutdownMs, machine)).toReversed();
    return Promise.all(runs.map(async (run) => ({ ...run, entries: (await readJournal(store, run.subject)).entries })));
  }

  async function isInStorm(start: number, { machine }: MachineFacts): Promise<boolean> {
    const storms = await createStorms(await picture.read()).all();
    return storms.some(({ calm, group }) => (group === fleet || machine.domains.includes(group)) && (!calm || start < Date.parse(calm)));
  }

  return {
    async begin(log, sighting, facts, given): Promise<OutageRecord> {
      const { bootId, lastEnd, machine, next: number, versions } = log;
      const { at, isPartial } = timeOf(sighting, lastEnd);
      const recoveredAt = isPartial && recoveryWithoutApiAt(await runsSince(lastEnd, machine), [lastEnd, at]);
      const start = Math.min(clock.now(), Math.max(recoveredAt ?? at, lastEnd));
      const cause = facts.entry.shed ? "power-failure" : (given ?? (recoveredAt === undefined ? undefined : "silent"));
      // An outage starts at the last lease renewal, so the action that caused it can come slightly after its start.
      const actedIn: Span = [lastEnd, start + lateMs(sighting.node ?? facts.node)];
      const why = cause
        ? { planned: false, cause }
        : (causeInRuns(await runsSince(isPartial ? lastEnd : start, machine), actedIn) ?? causeOnNode(sighting, facts, site));
      // Fencing may have removed the pods already, so prefer the workloads that the incident recorded.
      const known = facts.incident?.bootID === bootId && facts.incident.openedAt >= start ? facts.incident : undefined;
      const pods = known?.workloads ? [] : ((await cluster.pods(machine).catch(ignoreDeviceFailure)) ?? []);
      const { suspects = [], workloads = [] } = known?.workloads ? known : workloadsOn(pods.filter((pod) => !hasEnded(pod)));
      return {
        machine,
        number,
        start,
        isPartial,
        ...why,
        bootId,
        versions,
        newVersions: newVersionsAt(log, start),
        workloads: [...new Set([...suspects, ...workloads])].slice(0, maxWorkloads),
        suspects: suspects.slice(0, maxWorkloads),
      };
    },

    async update(outage, facts, ending): Promise<Partial<OutageRecord>> {
      const { bootId, causedBy, machine, start } = outage;
      const dated = ending && timeOf(ending, start);
      const until = Math.max(start, dated?.at ?? Number.POSITIVE_INFINITY);
      const runs = await runsSince(start, machine);
      // If Lightsout itself has stopped or started the machine, the power state "off" and a new boot say nothing about the cause.
      const isUntouched = !runs.some((run) => hasDisrupted(run, [start, until]));
      const hasRunFailed = outage.planned && runs.some((run) => run.run === causedBy?.run && hasFailed(run, until));
      const failedAt = outage.planned && !hasRunFailed ? treatedAsFailedAt(runs, [start, until]) : undefined;
      const isFailed = hasRunFailed || failedAt !== undefined;
      const endBootId = ending?.state === "up" ? ending.node?.bootID : undefined;
      let cause = isUntouched && !ending ? diagnosedCause(outage, facts) : outage.cause;
      if (cause === "silent" && wasFoundOff(runs, [start, until])) cause = "off";
      if (isUntouched && endBootId && endBootId !== bootId && (cause === "silent" || cause === "not-ready")) cause = "restarted";
      return {
        planned: outage.planned && !isFailed,
        failedAt: outage.failedAt ?? failedAt,
        // If the Node only announced a shutdown, nobody is known to have requested it. So the outage keeps its cause and counts toward
        // patterns.
        cause: isFailed && cause !== "announced" ? "failed-run" : cause,
        inStorm: outage.inStorm || (await isInStorm(start, facts)) || undefined,
        podsFreedAt: outage.podsFreedAt ?? podsFreedAt(runs, outage, until),
        ...waitsIn(runs, outage, until),
        ...(dated && { end: until, endBootId, endedBy: enderOf(runs, outage, until), isPartial: outage.isPartial ?? dated.isPartial }),
      };
    },
  };
}
