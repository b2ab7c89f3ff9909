// Finds a workload that moves from one failed machine to the next, and may be the cause of the failures.
import { newcomerMs, stableWorkload } from "#adapters/cluster/port.ts";
import { type Command, commandText, humanDuration, listed, minuteMs, type PowerSeen, program, silentHostOf } from "#events";

/** A failed machine with some of its workloads, as `namespace/Kind/name`. Times are in milliseconds since the epoch. */
export interface Loss {
  readonly machine: string;
  readonly failedAt: number;
  readonly workloads: readonly string[];
  /** The id of the hypervisor that has failed with this VM. */
  readonly failedHost?: string | undefined;
}

/** A host's silence is noticed within this time. */
const hostNoticedMs = 3 * minuteMs;

/** The id of a VM's host, if that host was silent when the VM failed. */
export function hostThatFailedAt(failedAt: number, seen: PowerSeen | undefined): string | undefined {
  const hadBegun = (since = ""): boolean => Date.parse(since) - hostNoticedMs <= failedAt;
  const { endedAt = "", id, since } = seen?.hostOutage ?? {};
  if (hadBegun(since) && failedAt <= Date.parse(endedAt)) return id;
  return hadBegun(seen?.silent?.since) ? silentHostOf(seen)?.id : undefined;
}

/** A failed host explains the loss of its VMs. But if a second host fails too, a workload may be crashing hosts, for example through a GPU. */
export function mayShareCause({ failedHost: one }: Pick<Loss, "failedHost">, { failedHost: other }: Pick<Loss, "failedHost">): boolean {
  return one === undefined ? other === undefined : other !== undefined && other !== one;
}

/** A loss whose workloads have left the machine, at the latest at `leftBy`. */
export type Departure = Loss & { readonly leftBy: number };

export interface SuspectWorkload {
  readonly workload: string;
  readonly machines: readonly string[];
  /** The time from the first failure to the last. */
  readonly spanMs: number;
}

/** The last leases of machines that fail together are up to ten seconds apart, and no pod moves that quickly. */
const togetherMs = 15_000;

/** Whether a pod can have left one machine, and reached the other shortly before that failed too. */
export const precedes = (earlier: Departure, { failedAt, failedHost, machine }: Omit<Loss, "workloads">): boolean =>
  earlier.machine !== machine &&
  mayShareCause(earlier, { failedHost }) &&
  failedAt - earlier.failedAt > togetherMs &&
  failedAt - earlier.leftBy < newcomerMs;

/**
 * The workloads that had just come from another failed machine. Those with the most failures come first.
 *
 * @param loss has only the workloads that were new on the machine, because the machines of a dead switch share workloads too
 */
export function suspectsOf(loss: Loss, departures: readonly Departure[]): SuspectWorkload[] {
  const newestFirst = departures.toSorted((a, b) => b.failedAt - a.failedAt);
  const suspects = loss.workloads.flatMap((workload) => {
    const machines = new Set([loss.machine]);
    let first = loss;
    for (const earlier of newestFirst) {
      if (!precedes(earlier, first) || !earlier.workloads.includes(workload)) continue;
      machines.add(earlier.machine);
      first = earlier;
    }
    return machines.size > 1 ? { workload, machines: [...machines], spanMs: loss.failedAt - first.failedAt } : [];
  });
  return suspects.sort((a, b) => b.machines.length - a.machines.length);
}

/** The command that stops a workload; `undefined` if its kind has none. */
function stopCommand(workload: string): Command | undefined {
  const [namespace = "", kind = "", name] = (workload.includes("/Job/") ? workload : stableWorkload(workload)).split("/");
  const object = `${kind.toLowerCase()}/${name}`;
  if (kind === "Job") return program("kubectl", "-n", namespace, "patch", object, "-p", '{"spec":{"suspend":true}}');
  const scales = ["Deployment", "ReplicaSet", "StatefulSet"].includes(kind);
  return scales ? program("kubectl", "-n", namespace, "scale", object, "--replicas=0") : undefined;
}

/** Advises to stop a workload. Lightsout never does that itself. */
export function stopAdvice(workload: string): string {
  const command = stopCommand(workload);
  return `Stop the workload before it reaches another machine${command ? `: ${commandText(command)}` : ""}`;
}

export const suspectText = ({ machines, spanMs, workload }: SuspectWorkload): string =>
  `${stableWorkload(workload)} may be crashing its machines: ${listed(machines)} failed under it within ${humanDuration(spanMs)}`;
