import type { RolloutRow, RolloutTable } from "#adapters/operator/port.ts";
import { counted, humanDuration, present } from "#events";
import { limitOf, otherPools, type Planned, type RolloutPlan, type Subject } from "../shared/rules/upgrade/rollout-plan.ts";
import { workloadLines } from "../shared/rules/upgrade/rollout-workloads.ts";

/** The progress of a machine that the rollout has reached. */
export interface Turn extends Pick<RolloutRow, "state" | "note" | "run"> {
  readonly begunAt?: number;
  readonly endedAt?: number;
  readonly hasSoaked?: true;
}

/** The inputs of a rollout's table. */
export interface Course {
  readonly subject: Subject;
  readonly plan: RolloutPlan;
  readonly turns: ReadonlyMap<string, Turn>;
  /** The state to show for the machines that the rollout has not reached. */
  readonly rest: "planned" | "queued" | "not-started";
  readonly obstacle?: string | undefined;
  readonly now: number;
  readonly soakMs: number;
  /** Estimates how long a machine takes. Used until the first machine has finished. */
  guessMs(planned: Planned): number;
}

export function tableOf(course: Course): RolloutTable {
  const { obstacle, plan, rest, subject, turns } = course;
  const asleep = new Set(plan.asleep);
  const ordered = plan.order.map(({ canary, from, hasJobs, machine, reboots, sick, to }): RolloutRow => {
    const { note, run, state } = turns.get(machine) ?? { state: rest };
    const before = turns.has(machine) ? [] : [asleep.has(machine) && "asleep", hasJobs && "runs Jobs", sick && `sick: ${sick}`];
    const traits = [canary && "canary", reboots && "reboots", ...before];
    const text = note ?? traits.filter(Boolean).join(", ");
    return { machine, from, to, state, ...(text !== "" && { note: text }), ...(run !== undefined && { run }) };
  });
  const [runs, ...others] = subject.is === "upgrade" ? (plan.theyRun ?? []) : [];
  const same = runs === undefined || others.length > 0 ? {} : { from: runs, to: runs };
  const rows: RolloutRow[] = [
    ...ordered,
    ...Object.entries(plan.left).map(([machine, note]) => ({ machine, state: "left-alone" as const, note })),
    ...plan.there.map((machine) => ({ machine, ...same, state: "up-to-date" as const })),
  ];
  const count = (state: RolloutRow["state"]) => ordered.filter((row) => row.state === state).length;
  const done = count("done");
  const failed = count("failed");
  const total = ordered.length - count("left-alone");
  const leftMs = rest === "not-started" || failed > 0 || done === total ? undefined : timeLeft(course);
  const time = leftMs !== undefined && `about ${humanDuration(Math.max(1, Math.round(leftMs / 60_000)) * 60_000)}`;
  const progress =
    rest === "planned"
      ? [counted(total, "machine"), paceOf(plan), time, plan.waitForJobs && `plus up to ${plan.waitForJobs} for the Jobs of each machine`]
      : [`${done} of ${total} done`, failed > 0 && `${failed} failed`, time && `${time} left`];
  const says = ordered.length === 0 ? "nothing to do" : progress.filter(Boolean).join(", ");
  const workloads = plan.workloads && rest !== "not-started" && { workloads: workloadLines(plan.workloads) };
  return { of: subject.is, rows, done, total, ...present({ leftMs, obstacle }), says, changes: plan.changes ?? [], ...workloads };
}

/** Describes how many worker Nodes are changed in parallel. Empty if the machines are changed one at a time. */
function paceOf({ maxUnavailable = {} }: RolloutPlan): string {
  const limits = Object.entries(maxUnavailable);
  const whose = (pool: string) => (pool !== otherPools ? ` of the pool ${pool}` : limits.length > 1 ? ` of ${otherPools}` : "");
  const counts = limits.map(([pool, count]) => `${count} workers${whose(pool)}`);
  return limits.length === 0 ? "" : `up to ${counts.join(" or ")} at a time (maxUnavailable)`;
}

/** Estimates the remaining time. Ignores quiet hours and the time that operators take to approve. */
function timeLeft({ guessMs, now, plan, soakMs, turns }: Course): number {
  const took = [...turns.values()].flatMap(({ begunAt, endedAt }) =>
    begunAt === undefined || endedAt === undefined ? [] : endedAt - begunAt,
  );
  // The median, because one machine may have waited for hours.
  const usualMs = took.toSorted((a, b) => a - b)[Math.floor((took.length - 1) / 2)];
  let alone = 0;
  const groups = new Map<string | undefined, { sum: number; longest: number }>();
  for (const one of plan.order) {
    const { begunAt = now, endedAt, state } = turns.get(one.machine) ?? {};
    if (state === "done" || state === "left-alone") continue;
    const own = state !== "soaking" ? Math.max(0, (usualMs ?? guessMs(one)) - (now - begunAt)) : 0;
    if (one.canary) alone += own + (one.soaks ? Math.max(0, soakMs - (now - (endedAt ?? now))) : 0);
    else if (limitOf(plan, one) === 1) alone += own;
    else {
      const { longest, sum } = groups.get(one.pool) ?? { sum: 0, longest: 0 };
      groups.set(one.pool, { sum: sum + own / limitOf(plan, one), longest: Math.max(longest, own) });
    }
  }
  return Math.round([...groups.values()].reduce((all, { longest, sum }) => all + Math.max(longest, sum), alone));
}
