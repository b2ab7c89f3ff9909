import { type Cluster, newcomersOn, type PodView, podName, workloadOf, workloadsOn } from "#adapters/cluster/port.ts";
import {
  type BaseContext,
  bucketCopy,
  encodeToken,
  type Incident,
  type LedgerEntry,
  minuteMs,
  onDeviceFailure,
  powerRecord,
  timeoutOn,
} from "#events";
import { type Departure, hostThatFailedAt, type Loss, precedes, type SuspectWorkload, suspectsOf } from "../rules/suspects.ts";
import { evictionRecord } from "./eviction/records.ts";

type Runtime = Pick<BaseContext, "clock" | "picture">;

/** Kubernetes evicts the pods of an unreachable Node after this time. */
const toleratedMs = 5 * minuteMs;
const podsWithinMs = 2000;
/** A workload that crashes machines was on those that failed last, so a large outage needs only a few requests. */
const maxExamined = 3;

const failureTimeOf = ({ openedAt, silentSince = openedAt }: Incident): number => silentSince;

async function withFailedHosts<Failure extends Omit<Loss, "workloads">>(
  losses: readonly Failure[],
  picture: Runtime["picture"],
): Promise<Failure[]> {
  const seen = await bucketCopy(picture, "seen");
  return losses.map((loss) => ({ ...loss, failedHost: hostThatFailedAt(loss.failedAt, powerRecord.in(seen, loss.machine)) }));
}

/** Reads from the fleet picture which workloads have left a machine, by an incident or an early eviction. */
async function readDepartures({ picture }: Runtime): Promise<Departure[]> {
  const ledger = await picture.records<LedgerEntry>("ledger");
  const incidents = [...(await picture.records<Incident>("incidents")).values()].flatMap(({ key, value }) => {
    const { announced, closedAt, machine, openedAt, workloads } = value;
    if (announced || !workloads?.length) return [];
    const switchedAt = Date.parse(ledger.get(key)?.value.switched?.at ?? "") || 0;
    return { machine, workloads, failedAt: failureTimeOf(value), leftBy: closedAt ?? Math.max(openedAt + toleratedMs, switchedAt) };
  });
  const evicted = evictionRecord
    .allIn(await bucketCopy(picture, "seen"))
    .flatMap(({ evictions, machine }) =>
      evictions.map(({ at, failedAt = at, workloads = [] }) => ({ machine, workloads, failedAt, leftBy: at })),
    );
  return await withFailedHosts([...incidents, ...evicted], picture);
}

/** Of a machine's pods, those that have just come from another failed machine, as `namespace/name`. */
export async function findJustMoved(machine: string, pods: readonly PodView[], runtime: Runtime): Promise<Set<string>> {
  const failedAt = runtime.clock.now();
  // A pod of unknown age counts as new.
  const young = pods.filter((pod) => newcomersOn([pod], failedAt).newcomers?.length !== 0);
  if (young.length === 0) return new Set();
  const failedHost = hostThatFailedAt(failedAt, await powerRecord.inPicture(runtime.picture, machine));
  const recent = (await readDepartures(runtime)).filter((earlier) => precedes(earlier, { machine, failedAt, failedHost }));
  const cameFrom = (pod: PodView, earlier: Departure): boolean =>
    earlier.workloads.includes(workloadOf(pod)) && (pod.since === undefined || Date.parse(pod.since) >= earlier.failedAt);
  return new Set(young.filter((pod) => recent.some((earlier) => cameFrom(pod, earlier))).map(podName));
}

/**
 * The workloads that may have crashed these lost machines, the likeliest first.
 *
 * @param failedAt when a machine failed, in case its incident is not open yet
 */
export async function readSuspects(
  machines: readonly string[],
  failedAt: (machine: string) => number | undefined,
  { cluster, runtime }: { readonly cluster: Pick<Cluster, "pods">; readonly runtime: Runtime },
): Promise<SuspectWorkload[]> {
  const departures = await readDepartures(runtime);
  const incidents = await runtime.picture.records<Incident>("incidents");
  const losses = machines.flatMap((machine) => {
    const incident = incidents.get(encodeToken(machine))?.value;
    const open = incident?.state === "open" ? incident : undefined;
    const at = open ? failureTimeOf(open) : failedAt(machine);
    return at === undefined || open?.announced ? [] : { machine, open, failedAt: at };
  });
  const readWorkloads = async (machine: string, at: number): Promise<Pick<Incident, "newcomers" | "suspects" | "workloads">> => {
    const pods = await cluster.pods(machine, timeoutOn(runtime.clock, podsWithinMs)).catch(onDeviceFailure([]));
    return { ...workloadsOn(pods), ...newcomersOn(pods, at) };
  };
  const latest = losses.sort((a, b) => b.failedAt - a.failedAt).slice(0, maxExamined);
  for (const { open, ...loss } of await withFailedHosts(latest, runtime.picture)) {
    if (!departures.some((earlier) => precedes(earlier, loss))) continue;
    const { workloads = [], newcomers = workloads, suspects: risky = [] } = open ?? (await readWorkloads(loss.machine, loss.failedAt));
    const riskyFirst = newcomers.toSorted((a, b) => Number(risky.includes(b)) - Number(risky.includes(a)));
    const found = suspectsOf({ ...loss, workloads: riskyFirst }, departures);
    if (found.length > 0) return found;
  }
  return [];
}
