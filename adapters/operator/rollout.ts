/**
 * `planned`: nobody has approved it yet. `waiting`: its run is held back. `asking`: its run needs a person. `soaking`: a canary that must
 * stay healthy. `not-started`: the rollout ended before its turn. `up-to-date`: it ran the target before.
 */
export const rolloutStates = [
  "planned",
  "queued",
  "under-way",
  "waiting",
  "asking",
  "soaking",
  "done",
  "failed",
  "cancelled",
  "not-started",
  "left-alone",
  "up-to-date",
] as const;
