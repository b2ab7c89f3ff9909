import type { KubernetesComponent } from "#adapters/machineconfig/port.ts";
import { isOlder, minorOf } from "#events";
import { kubernetesOf } from "./upgrade-path.ts";

/** The static pods of a control plane, in the order in which they are upgraded. */
export const serverComponents: readonly KubernetesComponent[] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];

export interface KubernetesUpgrade {
  /** The oldest version that the control planes run, and the version to upgrade to, both with `v`. */
  readonly from: string;
  readonly to: string;
  readonly machines: readonly {
    readonly name: string;
    /** The machine's Talos and kubelet versions, as last observed. */
    readonly talos: string | null;
    readonly kubelet: string | null;
  }[];
}

/** How many minor versions a kubelet may be behind the API server: https://kubernetes.io/releases/version-skew-policy/ */
const kubeletBehind = 3;

/**
 * Why Kubernetes must not be upgraded from one version to the other in one step; `undefined` if it may be. Follows the rules of `talosctl
 * upgrade-k8s`.
 */
export function kubernetesObstacle({ from, machines, to }: KubernetesUpgrade): string | undefined {
  const now = minorOf(from);
  const next = minorOf(to);
  if (now === undefined) return `the control planes run ${from}, which is not a version of Kubernetes 1`;
  if (next === undefined) return `${to} is not a version of Kubernetes 1`;
  if (isOlder(to, from)) return `${to} is older than ${from}`;
  if (next > now + 1) return `an upgrade from ${from} to ${to} would skip minor versions: upgrade to the latest 1.${now + 1} first`;
  for (const { kubelet, name, talos } of machines) {
    const range = talos === null ? undefined : kubernetesOf(talos);
    if (!range)
      return `${name} runs ${talos ?? "an unknown version of Talos"}: Lightsout does not know which versions of Kubernetes it supports`;
    if (next < range[0] || next > range[1]) return `${name} runs Talos ${talos}, which supports Kubernetes 1.${range[0]} to 1.${range[1]}`;
    if ((minorOf(kubelet ?? undefined) ?? 0) > next) return `the kubelet of ${name} runs ${kubelet}, newer than ${to}`;
    if (kubelet !== null && isTooOld(kubelet, to))
      return `the kubelet of ${name} runs ${kubelet}, more than ${kubeletBehind} minor versions behind ${to}: upgrade it first`;
  }
  return undefined;
}

/** Whether a kubelet is further behind an API server than Kubernetes supports. */
export const isTooOld = (kubelet: string, server: string): boolean =>
  (minorOf(kubelet) ?? Number.POSITIVE_INFINITY) < (minorOf(server) ?? 0) - kubeletBehind;

/** Whether `one` belongs to an older minor release than `other`. A version that cannot be parsed is older than every other. */
export const isOlderMinor = (one: string, other: string): boolean => (minorOf(one) ?? -1) < (minorOf(other) ?? 0);

/** The oldest of the given versions. A version that cannot be parsed counts as the oldest. */
export const oldestOf = (versions: readonly string[]): string | undefined =>
  versions.find((one) => minorOf(one) === undefined) ?? versions.toSorted((a, b) => Number(isOlder(b, a)) - Number(isOlder(a, b)))[0];
