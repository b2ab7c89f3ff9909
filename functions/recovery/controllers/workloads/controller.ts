import type { NodeView } from "#adapters/cluster/port.ts";
import {
  bucketCopy,
  type Displaced,
  type DisplacedWorkload,
  displacedRecord,
  isSameJson,
  minuteMs,
  type RuntimeContext,
  recordChanges,
  resyncMs,
  type SiteController,
  withRest,
} from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { attachDowntimes } from "../../../shared/records/outages.ts";
import { isStale } from "../../../shared/rules/recovery/evidence.ts";
import { createWorkloadReader, hasSecondWriter, type WorkloadReader } from "../../probes/displaced.ts";
import { checkProbation, isChecked, isFollowed, lacksPods, nextDisplaced, type Sighting, stuckAfterMs } from "../../rules/displaced.ts";
import { findWorkloadProblems } from "./problems.ts";

/** The interval in the first minutes after a loss or a fence, so that the final message of the recovery is current. */
const earlyMs = 15_000;

interface Readings {
  readonly read: WorkloadReader;
  /** What the controllers want, so that each is read once in a round. */
  readonly desired: Map<string, Promise<number | undefined>>;
  readonly nodes: ReadonlyMap<string, NodeView>;
  readonly lostCounts: ReadonlyMap<string, number>;
}

function countLostPods(records: readonly Displaced[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { pods, workload } of records.flatMap(({ workloads }) => workloads.filter(isFollowed)))
    counts.set(workload, (counts.get(workload) ?? 0) + pods.length);
  return counts;
}

/** Follows the workloads of lost machines until they are Ready again. Without such workloads, it sends no request and writes nothing. */
export function workloadsController(runtime: RuntimeContext, { cluster, inventory }: Pick<Ports, "cluster" | "inventory">): SiteController {
  const { clock, picture, store } = runtime;
  const readRecords = async (): Promise<Displaced[]> => displacedRecord.allIn(await bucketCopy(picture, "seen"));
  const isRecent = ({ notedAt }: Displaced): boolean => Math.abs(clock.now() - notedAt) < stuckAfterMs;
  // A recent record is visited even if its workloads are back, because an early eviction can be over before the outage is logged.
  const isDue = (record: Displaced): boolean => record.workloads.some(isChecked) || isRecent(record) || !inventory.has(record.machine);

  async function judge(known: DisplacedWorkload, seen: Sighting, { desired }: Readings, signal: AbortSignal): Promise<DisplacedWorkload> {
    if (!isFollowed(known)) return checkProbation(known, seen);
    if (!lacksPods(known, seen)) return nextDisplaced(known, seen);
    const owner = known.owner ?? known.workload;
    if (!desired.has(owner)) desired.set(owner, cluster.desiredReplicas(owner, signal));
    return nextDisplaced(known, { ...seen, desired: await desired.get(owner) });
  }

  async function follow(record: Displaced, readings: Readings, signal: AbortSignal): Promise<void> {
    const { lostCounts, nodes, read } = readings;
    const { machine } = record;
    // The watch may not show yet that the machine has returned or was fenced. So an alarm needs a Node that was read after the pods.
    const wouldAlarm = inventory.has(machine) && (await hasSecondWriter(record, read));
    const node = wouldAlarm ? await cluster.node(machine, signal) : nodes.get(record.node);
    // A kubelet that returns releases the volumes of evicted pods before its Node is Ready.
    const reports = (node?.ready === "true" || node?.ready === "false") && !isStale(node, { lastLease: record.lease });
    const isMachineBack = reports && node.ready === "true" && !node.outOfService;
    const isSafe = record.isSafe || reports || !node || node.outOfService;
    const workloads: DisplacedWorkload[] = [];
    for (const known of record.workloads) {
      const facts = { node: record.node, isMachineBack, isSafe, lostCount: lostCounts.get(known.workload) ?? 0 };
      const seen = isChecked(known) && { ...facts, ...(await read(known)), now: clock.now() };
      workloads.push(seen ? await judge(known, seen, readings, signal) : known);
    }
    await attachDowntimes(store, machine, workloads);
    const next = inventory.has(machine) || workloads.some(isChecked) ? { ...record, isSafe, workloads } : null;
    if (!isSameJson(next, record))
      await displacedRecord.change(store, machine, (stored) => (isSameJson(stored, record) ? next : undefined));
  }

  return withRest<SiteController>(
    { clock, inputs: [recordChanges(picture, { seen: displacedRecord.isKey })] },
    {
      name: "workloads",
      task: "check whether the workloads of failed machines run again",
      runsOn: "leader",
      source: "workloads",
      isDerived: true,
      everyMs: earlyMs,
      // Large namespaces are listed less often.
      minPauseMs: (tookMs) => Math.min(minuteMs, 10 * tookMs),
      async reconcile({ each, signal }): Promise<number> {
        const due = (await readRecords()).filter(isDue);
        if (due.length === 0) return resyncMs;
        const seen = cluster.seen();
        // An outage of the API has its own problem.
        if (!seen?.reachable) return earlyMs;
        const nodes = new Map(seen.nodes.map((node) => [node.name, node]));
        const readings = {
          nodes,
          desired: new Map(),
          read: createWorkloadReader(cluster, signal, runtime.secrets.mask),
          lostCounts: countLostPods(due),
        };
        await each(due, 4, (record) => follow(record, readings, signal));
        return due.some((record) => isRecent(record) && record.workloads.some(isFollowed)) ? earlyMs : minuteMs;
      },
      problems: async () => findWorkloadProblems(await readRecords(), runtime, inventory),
    },
  );
}
