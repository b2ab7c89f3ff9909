import { createHash } from "node:crypto";
import { milliseconds } from "#events";
import type { JobCheck } from "../../../checks/port.ts";
import { entries, field, items } from "../json.ts";

/** Marks the Jobs of one machine of one site, and their pods. */
export const checkedLabel = "lightsout.dev/checked";

export const digest = (...parts: readonly string[]): string => createHash("sha256").update(parts.join("\0")).digest("hex").slice(0, 16);

/** A Job that no run removes stays this long, so that a run which goes on after a crash finds it and does not create it again. */
const keptSeconds = 7 * 24 * 3600;

interface Placement {
  readonly name: string;
  readonly namespace: string;
  readonly node: string;
  /** The value of `checkedLabel`. */
  readonly mark: string;
  /** The amount that `all` stands for. */
  readonly capacityOf: (resource: string) => number;
  readonly isPreemptible: boolean;
}

/** The PriorityClass is in `rbac-checks.yaml`. A pod that restarts would be deleted when it fails, which looks like a preemption. */
const preemptible = { priorityClassName: "lightsout-idle-check", restartPolicy: "Never", terminationGracePeriodSeconds: 5 };

export const mapAt = (value: unknown, ...path: string[]): Record<string, unknown> => Object.fromEntries(entries(field(value, ...path)));

/** The Job of a template, for one machine. */
export function jobOf(template: unknown, check: JobCheck, placement: Placement): object {
  const { isPreemptible, mark, name, namespace, node } = placement;
  const marked = (object: unknown) => ({
    labels: { ...mapAt(object, "metadata", "labels"), [checkedLabel]: mark },
    annotations: { ...mapAt(object, "metadata", "annotations"), "lightsout.dev/check": check.name, "lightsout.dev/node": node },
  });
  const pod = field(template, "spec", "template");
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: { name, namespace, ...marked(template) },
    spec: {
      backoffLimit: 0,
      // Later than the check ends, because the deadline removes the pod, which says why it waits.
      activeDeadlineSeconds: Math.ceil(milliseconds(check.within) / 1000) + 60,
      ...mapAt(template, "spec"),
      ttlSecondsAfterFinished: keptSeconds,
      template: { metadata: marked(pod), spec: podOn(placement, { ...mapAt(pod, "spec"), ...(isPreemptible && preemptible) }) },
    },
  };
}

/** Pins the pod as the DaemonSet controller does. With `nodeName` it would skip the scheduler, which alone allocates DRA devices. */
function podOn({ capacityOf, node }: Placement, { nodeName: _, ...spec }: Record<string, unknown>): object {
  const nodeSelectorTerms = [{ matchFields: [{ key: "metadata.name", operator: "In", values: [node] }] }];
  const filled = (container: unknown, key: string): object =>
    Object.fromEntries(
      entries(field(container, "resources", key)).map(([name, amount]) => [name, amount === "all" ? capacityOf(name) : amount]),
    );
  // The kubelet then copies the end of a failed container's log into the pod's status.
  const withLog = (containers: unknown) =>
    items(containers).map((one) => ({
      terminationMessagePolicy: "FallbackToLogsOnError",
      ...mapAt(one),
      resources: { ...mapAt(one, "resources"), limits: filled(one, "limits"), requests: filled(one, "requests") },
    }));
  return {
    restartPolicy: "Never",
    ...spec,
    initContainers: withLog(spec.initContainers),
    containers: withLog(spec.containers),
    affinity: { ...mapAt(spec, "affinity"), nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
    // The cordon, and the taints that reserve a pool.
    tolerations: [...items(spec.tolerations), { operator: "Exists", effect: "NoSchedule" }],
  };
}
