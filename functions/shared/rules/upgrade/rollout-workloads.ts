import { isKept, isRunningJob, type PlacedPod, stableWorkload, survivesReboot, workloadOf } from "#adapters/cluster/port.ts";

/** Workloads as `namespace/Kind/name`, and how many more did not fit into the plan. */
type Names = { readonly names: readonly string[]; readonly more?: number };

const labels = {
  localVolumes: "Down while their machine reboots (local volumes are kept)",
  pinned: "Down while their machine reboots (cannot move)",
  jobs: "Jobs that are ended if they still run",
  needApproval: "You will be asked again about",
} as const;

type Kind = keyof typeof labels;
const kinds = Object.keys(labels) as Kind[];

/** What the drains of a rollout do besides moving pods. The rollout's approval covers the names in `localVolumes`. */
export type RolloutWorkloads = { readonly [kind in Kind]?: Names } & {
  /** Why the pods could not be listed. */
  readonly unread?: string;
};

/** A plan must fit into one record of the store. Local volumes get the most room, because each unlisted workload needs its own approval. */
const maxNames: Readonly<Record<Kind, number>> = { localVolumes: 1000, pinned: 100, jobs: 100, needApproval: 100 };

/** Sorts the pods of the machines that a rollout drains. Pods that move, or that only serve their machine, are not listed. */
export function workloadsAmong(pods: readonly PlacedPod[]): RolloutWorkloads {
  const running = pods.filter((pod) => !pod.deleting && !pod.ofMachine);
  const namesOf = (isListed: (pod: PlacedPod) => boolean): string[] =>
    [...new Set(running.filter(isListed).map((pod) => stableWorkload(workloadOf(pod))))].toSorted();
  const local = namesOf(survivesReboot);
  const all: Record<Kind, string[]> = {
    localVolumes: local.slice(0, maxNames.localVolumes),
    pinned: namesOf((pod) => pod.isPinned && !isKept(pod) && !isRunningJob(pod)),
    jobs: namesOf(isRunningJob),
    needApproval: [...namesOf((pod) => isKept(pod) && !survivesReboot(pod)), ...local.slice(maxNames.localVolumes)],
  };
  const bounded = (kind: Kind): Names => {
    const more = all[kind].length - maxNames[kind];
    return { names: all[kind].slice(0, maxNames[kind]), ...(more > 0 && { more }) };
  };
  return Object.fromEntries(kinds.filter((kind) => all[kind].length > 0).map((kind) => [kind, bounded(kind)]));
}

/** A sentence for each kind of workload, with at most `most` names. */
export function workloadLines(workloads: RolloutWorkloads, most: number = Number.POSITIVE_INFINITY): string[] {
  if (workloads.unread !== undefined) return [`The affected workloads are unknown, so a drain may ask again: ${workloads.unread}.`];
  return kinds.flatMap((kind) => {
    const { more = 0, names = [] } = workloads[kind] ?? {};
    const shown = names.slice(0, most);
    const hidden = names.length + more - shown.length;
    return shown.length > 0 ? `${labels[kind]}: ${shown.join(", ")}${hidden > 0 ? ` and ${hidden} more` : ""}.` : [];
  });
}

/** The approval request must fit on a phone. Its plan has the whole lists. */
const maxInRequest = 3;

/** The sentences about workloads in a rollout's approval request. */
export const workloadsText = ({ workloads = {} }: { readonly workloads?: RolloutWorkloads }): string =>
  ["", ...workloadLines(workloads, maxInRequest)].join(" ");
