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
}

const mapAt = (value: unknown, ...path: string[]) => Object.fromEntries(entries(field(value, ...path)));

/** The Job of a template, for one machine. */
export function jobOf(template: unknown, check: JobCheck, { mark, name, namespace, node }: Placement): object {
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
      template: { metadata: marked(pod), spec: podOn(node, mapAt(pod, "spec")) },
    },
  };
}

/** Pins the pod as the DaemonSet controller does. With `nodeName` it would skip the scheduler, which alone allocates DRA devices. */
function podOn(node: string, { nodeName: _, ...spec }: Record<string, unknown>): object {
  const nodeSelectorTerms = [{ matchFields: [{ key: "metadata.name", operator: "In", values: [node] }] }];
  // The kubelet then copies the end of a failed container's log into the pod's status.
  const withLog = (containers: unknown) =>
    items(containers).map((one) => ({ terminationMessagePolicy: "FallbackToLogsOnError", ...mapAt(one) }));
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
