import { isOlder, minorOf } from "#events";

/**
 * The minor versions of Talos 1 that a release can be installed over, and the minor versions of Kubernetes 1 that it runs. Both ends are
 * included.
 */
interface Release {
  readonly over: readonly [number, number];
  readonly kubernetes: readonly [number, number];
}

/** Source: pkg/machinery/compatibility/talosNNN in Talos v1.14.0, and in commit ad8823176 for 1.15. The installer enforces these. */
const releases: Readonly<Record<number, Release>> = {
  9: { over: [8, 10], kubernetes: [27, 32] },
  10: { over: [8, 11], kubernetes: [28, 33] },
  11: { over: [9, 12], kubernetes: [29, 34] },
  12: { over: [10, 13], kubernetes: [30, 35] },
  13: { over: [11, 14], kubernetes: [31, 36] },
  14: { over: [12, 15], kubernetes: [32, 37] },
  15: { over: [13, 16], kubernetes: [33, 38] },
};

const newestKnown = Math.max(...Object.keys(releases).map(Number));

/** Whether a version is newer than every Talos whose ranges are known. */
export const isNewerThanKnown = (version: string): boolean => (minorOf(version) ?? 0) > newestKnown;

/**
 * The warnings that the operator must approve for an upgrade that `upgradeObstacle` cannot check. A patch upgrade needs none, because all
 * patch releases of a minor version have the same ranges.
 */
export function upgradeWarnings(from: string, to: string): string[] {
  if (!isNewerThanKnown(to) || minorOf(from) === minorOf(to)) return [];
  return [`Lightsout does not know Talos 1.${minorOf(to)}, and cannot check that it supports this upgrade and your Kubernetes version`];
}

export interface Upgrade {
  /** The version that runs, and the version to install, both with `v`. */
  readonly from: string;
  readonly to: string;
  /** The version of Kubernetes that the machine runs, if known. */
  readonly kubernetes?: string | undefined;
  readonly gpus: number;
  /** Official extensions of the image to install, if known. */
  readonly extensions?: readonly string[] | undefined;
}

/** Why a machine must not be upgraded from one version of Talos to another in one step; `undefined` if it may be. */
export function upgradeObstacle({ from, to, kubernetes, gpus, extensions }: Upgrade): string | undefined {
  const now = minorOf(from);
  const next = minorOf(to);
  if (now === undefined) return `it runs ${from}, which is not a version of Talos 1`;
  if (next === undefined) return `${to} is not a version of Talos 1`;
  const release = releases[next];
  if (!release && !isNewerThanKnown(to))
    return `Lightsout does not know Talos 1.${next}, so it cannot check whether the upgrade is supported`;
  if (next < now) return `${to} is older than ${from} and may not be able to read its data`;
  if (isOlder(to, from)) return `${to} is older than ${from}`;
  if (next > now + 1) return `an upgrade from ${from} to ${to} would skip minor versions: upgrade to the latest 1.${now + 1} first`;
  if (!release) return gpuObstacle(gpus, extensions);
  if (now < release.over[0] || now > release.over[1]) return `${to} cannot be installed over ${from}`;
  const cluster = kubernetes === undefined ? undefined : minorOf(kubernetes);
  if (cluster !== undefined && (cluster < release.kubernetes[0] || cluster > release.kubernetes[1])) {
    return `Talos 1.${next} supports Kubernetes 1.${release.kubernetes[0]} to 1.${release.kubernetes[1]}, and the cluster runs ${kubernetes}`;
  }
  return gpuObstacle(gpus, extensions);
}

/** The extensions with the drivers of NVIDIA, AMD and Intel. */
const gpuDriver = /nvidia|(^|\/)(amdgpu|i915|xe)(-|$)/;

/** Why a machine could not use its GPUs with an image that has these extensions. */
export function gpuObstacle(gpus: number, extensions: readonly string[] | undefined): string | undefined {
  if (gpus === 0 || extensions === undefined || extensions.some((name) => gpuDriver.test(name))) return undefined;
  return `it has ${gpus} GPUs, but the image of its schematic has no NVIDIA extension, and none for AMD or Intel: it could not use them`;
}

/** Whether a machine with this version reboots by itself after an upgrade is installed. Talos does so before 1.13. */
export const restartsByItself = (version: string): boolean => (minorOf(version) ?? 0) < 13;

/**
 * The minor versions of Kubernetes 1 that a version of Talos runs, both ends included; `undefined` if the Talos version is not known here.
 */
export const kubernetesOf = (talos: string): readonly [number, number] | undefined => releases[minorOf(talos) ?? -1]?.kubernetes;
