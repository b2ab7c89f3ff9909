/** `localeCompare` with options would create one of these for each comparison. */
const byNumbers = new Intl.Collator("en", { numeric: true });

/** Whether a version of Talos or Kubernetes is older than another. A pre-release is older than its release. False if one is no version. */
export function isOlder(one: string, other: string): boolean {
  const [a, b] = [one, other].map((version) => /^v?(\d+\.\d+\.\d+)(?:-((?:alpha|beta|rc)\.\d+))?/.exec(version));
  if (!a || !b) return false;
  // The word "release" sorts after alpha, beta and rc.
  const textOf = ([, numbers, stage = "release"]: RegExpExecArray) => `${numbers} ${stage}`;
  return byNumbers.compare(textOf(a), textOf(b)) < 0;
}
