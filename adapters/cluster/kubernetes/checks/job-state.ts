import { shellWord } from "#events";
import type { CheckState } from "../../../checks/port.ts";
import { field, items, textAt } from "../json.ts";

/** How many lines of a log a failure quotes. */
const lastLines = 10;

export const conditionOf = (object: unknown, type: string, status: string): unknown =>
  items(field(object, "status", "conditions")).find((one) => field(one, "type") === type && field(one, "status") === status);

const reasonOf = (state: unknown): string => [textAt(state, "reason"), textAt(state, "message")].filter(Boolean).join(": ");

/** The state of a Job that has not succeeded, from its newest pod. */
export function stateOf(job: unknown, pods: readonly unknown[]): CheckState {
  const created = (pod: unknown) => textAt(pod, "metadata", "creationTimestamp");
  const pod = pods.toSorted((a, b) => created(a).localeCompare(created(b))).at(-1);
  const containers = ["initContainerStatuses", "containerStatuses"].flatMap((key) => items(field(pod, "status", key)));
  const hasHadPods = ["failed", "succeeded"].some(
    (key) => field(job, "status", key) ?? field(job, "status", "uncountedTerminatedPods", key),
  );
  const hasStarted = pod === undefined ? hasHadPods : hasRun(pod, containers);
  const failed = conditionOf(job, "Failed", "True");
  const isRemoved = pod === undefined || field(pod, "metadata", "deletionTimestamp") || conditionOf(pod, "DisruptionTarget", "True");
  const isInterrupted = Boolean(failed && isRemoved) && field(failed, "reason") !== "DeadlineExceeded";
  return { ...describe(job, pod, containers), ...(!hasStarted && { notStarted: true }), ...(isInterrupted && { interrupted: true }) };
}

/** Whether a program of the pod has failed, or runs without another container that cannot start. */
function hasRun(pod: unknown, containers: readonly unknown[]): boolean {
  const isStartError = (one: unknown): boolean => ["StartError", "ContainerCannotRun"].includes(textAt(endOf(one), "reason"));
  if (containers.some((one) => failureOf(one) && !isStartError(one))) return true;
  const isStuck = (one: unknown): boolean => !["", "PodInitializing"].includes(textAt(one, "state", "waiting", "reason"));
  if (containers.some((one) => isStartError(one) || isStuck(one))) return false;
  return ["Running", "Succeeded"].includes(textAt(pod, "status", "phase")) || containers.some((one) => field(one, "state", "running"));
}

const endOf = (container: unknown): unknown => field(container, "state", "terminated") ?? field(container, "lastState", "terminated");

function describe(job: unknown, pod: unknown, containers: readonly unknown[]): CheckState {
  const trouble = containers.map(failureOf).find(Boolean) || reasonOf(field(pod, "status"));
  const failed = conditionOf(job, "Failed", "True");
  if (failed) return { is: "failed", seen: `its Job failed: ${trouble || reasonOf(failed)}` };
  if (pod === undefined) {
    const namespace = textAt(job, "metadata", "namespace");
    return { is: "not-yet", seen: `its Job has no pod (kubectl -n ${shellWord(namespace)} get events says why)` };
  }
  const waiting = containers.map((one) => reasonOf(field(one, "state", "waiting"))).find(Boolean);
  const why = trouble || waiting || reasonOf(conditionOf(pod, "PodScheduled", "False"));
  return { is: "not-yet", seen: `its pod is ${textAt(pod, "status", "phase") || "Pending"}${why && `: ${why}`}` };
}

/** How a container failed, with the end of its log. Empty if it has not. */
function failureOf(container: unknown): string {
  const ended = endOf(container);
  const code = field(ended, "exitCode");
  if (ended === undefined || code === 0) return "";
  const reason = textAt(ended, "reason");
  const lines = textAt(ended, "message")
    .split("\n")
    .map((line) => line.replace(/[\s\p{Cc}]+/gu, " ").trim())
    .filter(Boolean);
  const log = lines.length > 0 ? `; its log ends: ${lines.slice(-lastLines).join(" / ")}` : "";
  return `${textAt(container, "name")} exited with ${code}${reason && reason !== "Error" ? ` (${reason})` : ""}${log}`;
}
