/** A version as people and events write it, such as `v1.14.0-rc.1`. */
export const versionPattern = /^v?\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$/;

/** The version with its `v`; `undefined` unless `given` is a whole version and nothing else. */
export const fullVersion = (given: string): string | undefined => (versionPattern.test(given) ? given.replace(/^v?/, "v") : undefined);

export interface Version {
  readonly major: number;
  readonly minor: number;
  /** Absent in the name of a release, such as `v1.13`. */
  readonly patch: number | undefined;
  /** Such as `rc.1`. Other suffixes, such as `+k3s1`, name a build and say nothing about order. */
  readonly preRelease: string | undefined;
}

/** Reads a version as a program reports it. */
export function parseVersion(text = ""): Version | undefined {
  const [, major, minor, patch, preRelease] = /^v?(\d{1,4})\.(\d{1,4})(?!\d)(?:\.(\d+)(?:-((?:alpha|beta|rc)\.\d+))?)?/.exec(text) ?? [];
  if (major === undefined) return undefined;
  return { major: Number(major), minor: Number(minor), patch: patch === undefined ? undefined : Number(patch), preRelease };
}

/** The minor version of Talos 1 or Kubernetes 1, such as 13 for `v1.13.9`. */
export function minorOf(text: string | undefined): number | undefined {
  const version = parseVersion(text);
  return version?.major === 1 ? version.minor : undefined;
}

/** Whether a version belongs to this release or a later one; its pre-releases count. False if it cannot be read. */
export function isAtLeast(text: string | undefined, major: number, minor: number): boolean {
  const version = parseVersion(text);
  return version !== undefined && (version.major - major || version.minor - minor) >= 0;
}

/** A text that sorts as the stages do: alpha, beta, rc, release. */
const stageOf = ({ preRelease = "release" }: Version): string => preRelease.replace(/\d+$/, (count) => count.padStart(9, "0"));

/** Whether a version is older than another. A pre-release is older than its release. False unless both are whole versions. */
export function isOlder(one: string, other: string): boolean {
  const [a, b] = [parseVersion(one), parseVersion(other)];
  if (a?.patch === undefined || b?.patch === undefined) return false;
  const byNumbers = a.major - b.major || a.minor - b.minor || a.patch - b.patch;
  return byNumbers === 0 ? stageOf(a) < stageOf(b) : byNumbers < 0;
}

/** The version of Talos in a Node's `osImage`, such as `Talos (v1.13.9)`; `undefined` for another system. */
export const talosVersionIn = (osImage: string | undefined): string | undefined => /^Talos \((v[^)]+)\)/.exec(osImage ?? "")?.[1];
