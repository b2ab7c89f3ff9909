import { isOlder, kubernetesOf } from "./upgrade-path.ts";

export interface KubernetesUpgrade {
  /** The oldest version that the control planes run, and the version to upgrade to, both with `v`. */
  readonly from: string;
  readonly to: string;
  readonly machines: readonly {
    readonly name: string;
    /** The versions of its Talos and its kubelet, as last seen. */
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
  const [now, next] = [read(from), read(to)];
  if (!now) return `the control planes run ${from}, which is not a version of Kubernetes 1`;
  if (!next) return `${to} is not a version of Kubernetes 1`;
  if (isOlder(to, from)) return `${to} is older than ${from}`;
  if (next.minor > now.minor + 1)
    return `an upgrade from ${from} to ${to} would skip minor versions: upgrade to the latest 1.${now.minor + 1} first`;
  for (const { kubelet, name, talos } of machines) {
    const range = talos === null ? undefined : kubernetesOf(talos);
    if (!range)
      return `${name} runs ${talos ?? "an unknown version of Talos"}: Lightsout does not know which versions of Kubernetes it supports`;
    if (next.minor < range[0] || next.minor > range[1])
      return `${name} runs Talos ${talos}, which supports Kubernetes 1.${range[0]} to 1.${range[1]}`;
    const old = kubelet === null ? undefined : read(kubelet);
    if (old && old.minor > next.minor) return `the kubelet of ${name} runs ${kubelet}, newer than ${to}`;
    if (kubelet !== null && isTooOld(kubelet, to))
      return `the kubelet of ${name} runs ${kubelet}, more than ${kubeletBehind} minor versions behind ${to}: upgrade it first`;
  }
  return undefined;
}

/** Whether a kubelet is further behind an API server than Kubernetes supports. */
export const isTooOld = (kubelet: string, server: string): boolean =>
  (read(kubelet)?.minor ?? Number.POSITIVE_INFINITY) < (read(server)?.minor ?? 0) - kubeletBehind;

/** Whether `one` belongs to an older minor release than `other`. A version that cannot be parsed is older than every other. */
export const isOlderMinor = (one: string, other: string): boolean => (read(one)?.minor ?? -1) < (read(other)?.minor ?? 0);

/** The oldest of some versions. */
export const oldestOf = (versions: readonly string[]): string | undefined => versions.toSorted((a, b) => compare(read(a), read(b)))[0];

interface Version {
  readonly minor: number;
  readonly patch: number;
}

const compare = (a: Version | undefined, b: Version | undefined) =>
  (a?.minor ?? -1) - (b?.minor ?? -1) || (a?.patch ?? -1) - (b?.patch ?? -1);

function read(version: string): Version | undefined {
  const [, minor, patch] = /^v?1\.(\d+)\.(\d+)(?:[-+].*)?$/.exec(version) ?? [];
  return minor === undefined ? undefined : { minor: Number(minor), patch: Number(patch) };
}
