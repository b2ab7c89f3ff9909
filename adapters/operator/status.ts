/** All that can hold for a machine, the most important first. This order is the only ranking of states. */
export const statusStates = [
  // A run waits for a person.
  "asking",
  "quarantined",
  "held",
  // It is lost, and a run has begun to bring it back.
  "recovering",
  "lost",
  "waking",
  // A sleep has begun, and can still be called off.
  "leaving",
  // A run works on it, or waits to.
  "working",
  "asleep",
  "asleep-but-on",
  // It is meant to be off, and is.
  "off",
  // It is meant to be off, and is not known to be.
  "out-of-service",
  // It is off, and is not meant to be.
  "found-off",
  "not-ready",
  "gpu-fault",
  "gpu-missing",
  "bmc-silent",
  // It is Ready, but a run has left something on it, such as a cordon.
  "marked",
  "cordoned",
  "ready",
  // It is on, and the site has no cluster.
  "on",
  "no-node",
  // No cluster says whether it serves.
  "unknown",
] as const;

export type StatusState = (typeof statusStates)[number];

/** `silent`: its kubelet does not report. `unreported`: the Node has no Ready condition yet. `unknown`: the cluster does not answer. */
export const nodeStates = ["ready", "not-ready", "silent", "unreported", "absent", "unknown"] as const;

/** The words of an interface. It need not have one for every state. */
export type Words<Word> = { readonly [State in StatusState]?: Word };

/** The word for the most important state that holds and has one. */
export function wordFor<Word>({ states }: { readonly states: readonly StatusState[] }, words: Words<Word>): Word | undefined {
  for (const state of states) if (words[state] !== undefined) return words[state];
  return undefined;
}
