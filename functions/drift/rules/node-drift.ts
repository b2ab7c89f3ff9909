import type { NodeView } from "#adapters/cluster/port.ts";
import type { Declared } from "#adapters/machineconfig/port.ts";

interface Difference {
  readonly declared: string;
  readonly running: string;
}

/** Declared labels that the Node lacks or has with another value. */
export function inLabels({ labels }: Pick<Declared, "labels">, node: NodeView): Difference | undefined {
  const wrong = Object.entries(labels).filter(([key, value]) => node.labels[key] !== value);
  return listed(wrong.map(([key, value]) => [`${key}=${value}`, `${key}=${node.labels[key] ?? ""}`]));
}

/**
 * Declared taints that the Node lacks or has with another value or effect. The Node writes them as `key=value:Effect`, or `key:Effect`
 * without a value.
 */
export function inTaints({ taints }: Pick<Declared, "taints">, node: NodeView): Difference | undefined {
  const wrong = Object.entries(taints)
    .map(([key, taint]) => [key, taint.startsWith(":") ? `${key}${taint}` : `${key}=${taint}`] as const)
    .filter(([, taint]) => !node.taints.includes(taint));
  return listed(
    wrong.map(([key, taint]) => [
      taint,
      node.taints.filter((one) => one.startsWith(`${key}=`) || one.startsWith(`${key}:`)).join(", ") || "none",
    ]),
  );
}

function listed(pairs: readonly (readonly [declared: string, running: string])[]): Difference | undefined {
  if (pairs.length === 0) return undefined;
  return { declared: pairs.map(([declared]) => declared).join(", "), running: pairs.map(([, running]) => running).join(", ") };
}
