import type { Amounts } from "../../scheduling/port.ts";
import { field, items } from "./json.ts";

/** Reads the amounts in an object. An amount that cannot be read becomes `unreadable`. */
export function amounts(value: unknown, unreadable: number): Amounts {
  const entries = typeof value === "object" && value !== null ? Object.entries(value) : [];
  return Object.fromEntries(entries.map(([key, one]) => [key, quantity(one) ?? unreadable]));
}

/**
 * What a pod requests from its node, as the scheduler counts it: the sum of its containers and sidecars, or what an init container and the
 * sidecars before it request, if that is more. Requests of the pod as a whole replace these. The runtime's overhead is added, and the pod
 * itself counts as 1 of `pods`. An amount that cannot be read counts as infinite.
 * https://kubernetes.io/docs/concepts/workloads/pods/init-containers/#resource-sharing-within-containers
 */
export function requestsOf(pod: unknown): Amounts {
  const of = (container: unknown) => amounts(field(container, "resources", "requests"), Number.POSITIVE_INFINITY);
  let sidecars: Amounts = {};
  let starting: Amounts = {};
  for (const container of items(field(pod, "spec", "initContainers"))) {
    if (field(container, "restartPolicy") === "Always") sidecars = plus(sidecars, of(container));
    else starting = most(starting, plus(sidecars, of(container)));
  }
  const running = items(field(pod, "spec", "containers")).reduce<Amounts>((sum, container) => plus(sum, of(container)), sidecars);
  const whole = { ...most(running, most(starting, sidecars)), ...of(field(pod, "spec")) };
  return { ...plus(whole, amounts(field(pod, "spec", "overhead"), Number.POSITIVE_INFINITY)), pods: 1 };
}

const both = (a: Amounts, b: Amounts, how: (a: number, b: number) => number): Amounts =>
  Object.fromEntries([...new Set([...Object.keys(a), ...Object.keys(b)])].map((key) => [key, how(a[key] ?? 0, b[key] ?? 0)]));
const plus = (a: Amounts, b: Amounts) => both(a, b, (one, other) => one + other);
const most = (a: Amounts, b: Amounts) => both(a, b, Math.max);

const units: Readonly<Record<string, number>> = {
  ...{ "": 1, m: 1e-3, k: 1e3, M: 1e6, G: 1e9, T: 1e12, P: 1e15, E: 1e18 },
  ...{ Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30, Ti: 2 ** 40, Pi: 2 ** 50, Ei: 2 ** 60, n: 1e-9, u: 1e-6 },
};

/**
 * A Kubernetes quantity as a number; `undefined` if it is invalid.
 * https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/
 */
export function quantity(value: unknown): number | undefined {
  if (typeof value === "number") return Number.isFinite(value) && value >= 0 ? value : undefined;
  const match = typeof value === "string" ? /^\+?(\d+(?:\.\d*)?|\.\d+)(?:[eE]([+-]?\d{1,3})|([A-Za-z]{0,2}))$/.exec(value) : null;
  if (!match) return undefined;
  const unit = match[2] === undefined ? units[match[3] ?? ""] : 10 ** Number(match[2]);
  return unit === undefined ? undefined : Number(match[1]) * unit;
}
