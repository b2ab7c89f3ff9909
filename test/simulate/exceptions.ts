// An exception is a case that an invariant forbids as it is worded, and that the judge accepts. The scope and the time limit of an
// invariant are not exceptions. Each exception needs a history that fails without it: see exception-histories.ts.

/** Exceptions that weaken a promise to users. docs/concepts/guarantees.md states each under the heading of its promise. */
export const limitsOfPromises = {
  "A failed machine is back within minutes, or you are notified": [
    "not-yet-awake",
    "deleted-node",
    "not-running",
    "api-down",
    "instance-failover",
  ],
  "You are told why, and what to do": ["hung-or-off", "talos-down", "intermittent-fault", "stale-advice"],
  "No machine is power-cycled twice for one reason": ["unseen-restart", "failed-restart", "late-gpu-fault"],
  "Recovery does not interrupt a running, rebooting or serviced machine": ["unknown-address", "unseen-flash", "new-mark"],
  "A mass failure stops automatic recovery": [],
  "Your freeze, hold or cancellation wins": ["request-in-flight"],
  "Nothing is lost without your approval": ["new-pet", "late-edit", "unseen-system"],
  "Scaling stays within your limits": ["unseen-power-on", "stale-ready", "just-touched", "new-power-failure"],
  "Urgent problems reach your phone": ["chat-down", "orphaned-message"],
} as const;

/** Faults of the product that random histories tolerate until they are fixed. The same page lists them. */
export const knownDefects = ["two-faults", "requested-run", "job-after-upgrade", "forgotten-version"] as const;

/** Behaviour that is intended, each with its reason. Where users need to know it, it is part of the wording of a promise. */
const intended = {
  excluded: "A machine is left alone during a freeze or a hold, while it is meant to be off, and after someone ended its recovery.",
  "cordoned-restarts": "Whoever has cordoned a Node may be restarting it.",
  "known-off": "An operator who powered a machine off, or confirmed that it is off, needs no notification of that.",
  "repairs-in-turn": "A problem with several machines offers their repairs one at a time, which takes the operator longer.",
  "several-outlets": "A shutdown and the outlets that are turned off with it are one power cycle.",
  "ignored-request": "A request that had no effect uses no budget, and may be followed by another.",
  "shared-gpu-fault": "Faults that other machines had at about the same time do not count against a GPU.",
  "cut-restarting": "With `cutRestarting`, a slow reboot is interrupted to release the pods sooner.",
  "old-failure": "A machine is no part of a mass failure if it failed at another time, or one hour after its recovery has failed.",
  "powered-off": "A machine that is powered off is no sign of a network failure.",
  "down-on-request": "A machine that a requested run works on is not part of a mass failure.",
  "first-on-hold": "A machine on hold does not show whether a power cycle helps, so the others do not wait for it.",
  "one-recovered": "One recovered machine shows that a power cycle helps, so the others may overlap.",
  "retired-but-requested": "A later command or approval overrides the retirement of a machine.",
  "labels-while-off": "GPU labels stay on a machine that runs although an operator requested it off.",
  "no-clean-shutdown": "A machine whose kubelet or container runtime is down cannot end its pods, so it is fenced without a shutdown.",
  "already-down": "A run that started a dead storage member may take it down again.",
  "another-kind": "If the scheduler does not use a woken machine, another kind is tried, and so is a machine that has changed.",
  "wake-undone": "A woken machine that was shut down, repaired or lost afterwards provides no capacity.",
  "inconclusive-wake": "A wake shows nothing about a workload if other pods took the machine, or if the machine failed.",
  "other-demand": "A wake continues if a request, a periodic wake or the pool minimum needs its machine.",
  "restart-over-limit": "A machine that was powered off for a restart is always powered on again.",
  "scaling-at-the-end": "A machine may be waking or going to sleep when the history ends.",
  "already-answered": "After someone has responded, a related problem only updates the existing message.",
  "follow-up-message": "Each approval and each restarted run may send one message beyond the hourly limit.",
} as const;

export type KnownDefect = (typeof knownDefects)[number];
export type ExceptionName = (typeof limitsOfPromises)[keyof typeof limitsOfPromises][number] | KnownDefect | keyof typeof intended;

export const exceptionNames = [
  ...Object.values(limitsOfPromises).flat(),
  ...knownDefects,
  ...Object.keys(intended),
] as readonly ExceptionName[];

/** How often each exception applied. One that lasts is counted at every check. */
export type ExceptionCounts = Partial<Record<ExceptionName, number>>;

export interface ExceptionCounter {
  readonly exceptions: ExceptionCounts;
  /** Returns whether the exception applies, and counts it if so. */
  readonly except: (name: ExceptionName, applies: unknown) => boolean;
}

export function createExceptionCounter(disabled?: ExceptionName): ExceptionCounter {
  const exceptions: ExceptionCounts = {};
  return {
    exceptions,
    except(name, applies) {
      if (!applies || name === disabled) return false;
      exceptions[name] = (exceptions[name] ?? 0) + 1;
      return true;
    },
  };
}

/** A table of all exceptions. It includes unused ones, because those may no longer be needed. */
export function describeCounts(histories: readonly ExceptionCounts[]): string[] {
  const row = (name: string, checks: number | string, seeds: number | string): string =>
    `${name.padEnd(24)}${String(checks).padStart(8)}${String(seeds).padStart(7)}`;
  const rows = exceptionNames.map((name) => {
    const counts = histories.flatMap((history) => history[name] ?? []);
    const total = counts.reduce((sum, count) => sum + count, 0);
    return row(name, total, counts.length);
  });
  return [row("EXCEPTION", "CHECKS", "SEEDS"), ...rows];
}
