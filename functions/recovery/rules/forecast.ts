// Sums up the fates of pods by workload.

import { type OwnedPod, podName, stableWorkload, workloadOf } from "#adapters/cluster/port.ts";
import type { WorkloadForecast } from "#adapters/operator/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import { type Fate, isOfJob, reasonOf } from "./fates.ts";

/** The worst comes first. */
const phrases: Readonly<Record<WorkloadForecast["fate"], string>> = {
  waits: "waits for this machine",
  ends: "is not replaced",
  "moves-after-timeout": "moves when Kubernetes evicts it, after about six minutes",
  "moves-after-fence": "moves after the fence",
  "moves-early": "moves early",
};

const codeOf = (fate: Fate): WorkloadForecast["fate"] => (fate.is === "moves" ? `moves-${fate.when}` : fate.is);

function roomText(fate: Fate): string {
  if (fate.is !== "moves") return "";
  if (fate.wakes !== undefined) return `, and wakes the spare ${fate.wakes}`;
  return fate.room === "unknown" ? ", if another machine can run it" : "";
}

/** One row for the pods of a workload that share a fate. Those that would not come back are first. */
export function forecastRows(pods: readonly OwnedPod[], fates: ReadonlyMap<string, Fate>): WorkloadForecast[] {
  const rows = new Map<string, WorkloadForecast>();
  for (const pod of pods) {
    const fate = fates.get(podName(pod));
    if (!fate) continue;
    const workload = stableWorkload(workloadOf(pod));
    const reason = reasonOf(fate);
    const retry = fate.is === "moves" && isOfJob(pod) && pod.job?.retries === undefined ? " if its Job is retried" : "";
    const text = `${phrases[codeOf(fate)]}${retry}${roomText(fate)}${reason === undefined ? "" : ` (${reason})`}`;
    const key = `${workload} ${text}`;
    const wakes = fate.is === "moves" ? fate.wakes : undefined;
    rows.set(key, { workload, pods: (rows.get(key)?.pods ?? 0) + 1, fate: codeOf(fate), ...(wakes && { wakes }), text });
  }
  const order = Object.keys(phrases);
  return [...rows.values()].sort((a, b) => order.indexOf(a.fate) - order.indexOf(b.fate) || a.workload.localeCompare(b.workload));
}

/** The workloads that would have no pod left without these Nodes. */
export function findStranded(lost: readonly string[], fates: ReadonlyMap<string, Fate>, { nodes }: Load): string[] {
  const stopped = new Set<string>();
  const running = new Set<string>();
  for (const [node, { pods, ready }] of nodes) {
    const survives = ready && !lost.includes(node);
    for (const { name, workload } of pods) {
      if (survives || fates.get(name)?.is === "moves") running.add(workload);
      else if (fates.has(name)) stopped.add(workload);
    }
  }
  return [...stopped.difference(running)];
}
