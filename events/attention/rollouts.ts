import { lightsout } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import { runText } from "../runs/run-words.ts";
import type { RunSummary } from "../runs/runs.ts";
import type { SiteRecords } from "./site.ts";

/** The step in which a rollout waits for a healthy cluster before it takes a machine down. */
export const healthWaitStep = (machine: string): string => `all is well before ${machine}`;

export const waitsForHealth = ({ status, step }: RunSummary): boolean =>
  status === "waiting" && step?.includes(healthWaitStep("")) === true;

/** The endings of the names of the steps in which a run for many machines waits for its turn, and for the end of quiet hours. */
export const parentWaitSuffixes = {
  turn: " is under way",
  quiet: ", after the quiet hours. To go on at once, cancel this run and order it again with --now",
} as const;

export const waitsToStartChild = ({ step }: RunSummary): boolean => Object.values(parentWaitSuffixes).some((end) => step?.endsWith(end));

/** Whether a guard or another run keeps a run from continuing. */
export const isHeldBack = ({ behind, guard }: RunSummary): boolean => guard !== undefined || behind !== undefined;

/** Replicated storage needs some minutes after each reboot, which is no reason for a notification. */
const usualWaitMs = 15 * 60_000;

/** Rollouts that will fail unless the cluster becomes healthy. */
export const blockedRollouts = ({ runs }: SiteRecords): Problem[] =>
  runs.filter(waitsForHealth).map((rollout) => ({
    kind: "held",
    subject: `rollout/${rollout.run}`,
    severity: "normal",
    what: `${runText(rollout, "of")} is waiting: ${rollout.reason}`,
    hands: "Fix the cause, or hold a machine that is down. The rollout then continues by itself",
    machines: [],
    commands: [lightsout("show", rollout.run), lightsout("cancel", rollout.run)],
    afterMs: usualWaitMs,
  }));
