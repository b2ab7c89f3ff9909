// An exception is a case that an invariant forbids as it is worded, and that the judge accepts. The scope and the time limit of an
// invariant are not exceptions.

/** Exceptions that weaken a promise to users. docs/concepts/guarantees.md states each under the heading of its promise. */
export const limitsOfPromises = {
  "A failed machine is back within minutes, or you are notified": [
    "not-yet-awake",
    "deleted-node",
    "unreadable-check",
    "excluded",
    "not-running",
    "no-power-control",
    "api-down",
    "instance-failover",
  ],
  "You are told why, and what to do": [
    "hung-or-off",
    "talos-down",
    "cordoned-restarts",
    "two-faults",
    "requested-run",
    "intermittent-fault",
    "stale-advice",
  ],
  "No machine is power-cycled twice for one reason": [
    "approved-after-restart",
    "boot-loop",
    "unseen-restart",
    "failed-restart",
    "job-after-upgrade",
    "late-gpu-fault",
    "unfinished-attempt",
  ],
  "Recovery does not interrupt a running, rebooting or serviced machine": [
    "unknown-address",
    "second-failure",
    "cut-restarting",
    "unseen-flash",
    "new-mark",
  ],
  "A mass failure stops automatic recovery": ["old-failure", "powered-off", "first-on-hold"],
  "Your freeze, hold or cancellation wins": ["request-in-flight", "resumed-power-off", "retired-but-requested"],
  "Nothing is lost without your approval": [
    "new-pet",
    "drain-without-api",
    "late-edit",
    "forgotten-version",
    "unseen-system",
    "no-clean-shutdown",
  ],
  "Scaling stays within your limits": [
    "another-kind",
    "unseen-power-on",
    "stale-ready",
    "restart-over-limit",
    "just-touched",
    "new-power-failure",
  ],
  "Urgent problems reach your phone": ["chat-down", "orphaned-message", "already-answered"],
} as const;

/** Exceptions that weaken no promise, each with its reason. */
const harmless = {
  "several-outlets": "A shutdown and the outlets that are turned off with it are one power cycle.",
  "cancelled-run": "The invariant on freezes and holds judges the requests of the cancelled run itself.",
  "down-on-request": "A machine that a requested run works on is not part of a mass failure.",
  "one-recovered": "One recovered machine shows that a power cycle helps, so the others may overlap.",
  "ignored-request": "A request that had no effect uses no budget, and may be followed by another.",
  "known-off": "An operator who powered a machine off, or confirmed that it is off, needs no notification of that.",
  "already-down": "A run that started a dead storage member may take it down again.",
  "wake-undone": "A woken machine that was shut down, repaired or lost afterwards provides no capacity.",
  "inconclusive-wake": "A wake shows nothing about a workload if other pods took the machine, or if the machine failed.",
  "other-demand": "A wake continues if a request, a periodic wake or the pool minimum needs its machine.",
  "paused-wake": "The machine of a paused wake was in service until someone shut it down, so it may have an incident.",
  "shared-gpu-fault": "Faults that other machines had at about the same time do not count against a GPU.",
  "follow-up-message": "Each approval and each restarted run may send one message beyond the hourly limit.",
  "repairs-in-turn": "A problem with several machines offers their repairs one at a time, which takes the operator longer.",
  "scaling-at-the-end": "A machine may be waking or going to sleep when the history ends.",
  "labels-while-off": "GPU labels stay on a machine that runs although an operator requested it off.",
} as const;

export type ExceptionName = (typeof limitsOfPromises)[keyof typeof limitsOfPromises][number] | keyof typeof harmless;

export const exceptionNames = [...Object.values(limitsOfPromises).flat(), ...Object.keys(harmless)] as readonly ExceptionName[];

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
