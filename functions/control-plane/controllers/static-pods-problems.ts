import { lightsout, listed, type Problem, patienceMs } from "#events";
import type { EtcdReading } from "../../shared/records/control-plane.ts";
import type { ComponentFailure, ComponentState } from "../probes/components.ts";
import { quorumLoss } from "./etcd-problems.ts";
import type { ControlPlane } from "./machines.ts";

/** What is known of the static pods of one control plane. */
export interface PodsReading {
  /** The pods that are not ready. The list is kept while the pods cannot be read. */
  readonly failed?: readonly (ComponentState & ComponentFailure)[];
  /** In how many consecutive readings the pods in `failed` have been ready again. */
  readonly goodReadings?: number;
  /** Why the last reading failed. */
  readonly unread?: string;
}

interface PodFacts {
  readonly readings: ReadonlyMap<string, PodsReading>;
  readonly planes: readonly ControlPlane[];
  readonly etcd: EtcdReading | undefined;
  readonly isApiUp: boolean;
}

type FailedPod = ComponentState & ComponentFailure & { readonly machine: string };

/** One problem for each component that does not run, unless etcd or the state of its machine explains that. Reads nothing. */
export function staticPodProblems(facts: PodFacts): Problem[] {
  const { etcd, isApiUp, planes, readings } = facts;
  if (etcd && (etcd.lastAlarms.length > 0 || quorumLoss(etcd) !== undefined)) return [];
  const serving = planes.flatMap(({ machine, state }) => (state === "serving" ? machine.name : []));
  const failed = serving.flatMap((machine) => readings.get(machine)?.failed?.map((pod) => ({ ...pod, machine })) ?? []);
  const problems = [...Map.groupBy(failed, ({ component }) => component).values()].flatMap((pods) => podProblem(pods, serving, facts));
  const unread = serving.filter((machine) => readings.get(machine)?.unread !== undefined && !readings.get(machine)?.failed);
  const why = readings.get(unread[0] ?? "")?.unread;
  if (!isApiUp || why === undefined) return problems;
  const what = `The state of the static pods on ${listed(unread)} is unknown`;
  const commands = [lightsout("doctor")];
  return [...problems, { kind: "static-pods-unread", severity: "normal", machines: unread, what, why, commands, afterMs: patienceMs }];
}

function podProblem(pods: readonly FailedPod[], serving: readonly string[], { isApiUp, readings }: PodFacts): Problem | [] {
  const [first] = pods;
  if (!first) return [];
  const { component, error, machine, reason, rollback, showLog } = first;
  const machines = pods.map((pod) => pod.machine);
  const unread = readings.get(machine)?.unread;
  const evidence = [
    error === undefined ? reason : `Its log on ${machine} says: ${error}`,
    unread && `Its current state is unknown: ${unread}`,
  ];
  const why = evidence.filter(Boolean).join(" · ");
  const problem: Problem = {
    kind: "static-pod",
    subject: component,
    severity: machines.length === serving.length ? "urgent" : "normal",
    machines,
    what: `${component} is not ready on ${listed(machines)}${rollback ? " after a Kubernetes upgrade" : ""}`,
    ...(why !== "" && { why }),
    hands: `Fix the error in its log${rollback ? `, or roll it back to ${rollback.version} with the patch command` : ""}`,
    commands: [showLog, ...pods.flatMap((pod) => pod.rollback?.command ?? [])],
    afterMs: patienceMs,
  };
  if (isApiUp || component !== "kube-apiserver") return problem;
  const what = `The cluster's API does not answer, and ${problem.what}`;
  // This problem must be listed before the general problem that the API does not respond, so its delay is shorter.
  return { ...problem, kind: "api-server", severity: "urgent", what, afterMs: patienceMs - 90_000 };
}
