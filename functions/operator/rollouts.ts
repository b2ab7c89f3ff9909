import type { OperatorApi, PlannedRun, Queued, RolloutTable } from "#adapters/operator/port.ts";
import {
  abridged,
  type Entry,
  isHeldBack,
  isObject,
  milliseconds,
  type RunSummary,
  type Runs,
  type RuntimeContext,
  waitsForHealth,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { type Ended, secondAttempt } from "../shared/fleet/child-runs.ts";
import { isJobWait } from "../shared/rules/journals.ts";
import {
  type MachineEnd,
  type Planned,
  type RolloutPlan,
  rolloutSteps,
  type Subject,
  subjects,
} from "../shared/rules/upgrade/rollout-plan.ts";
import { type Course, type Turn, tableOf } from "./rollout-table.ts";

interface Sources {
  readonly runtime: Pick<RuntimeContext, "clock" | "picture" | "store">;
  readonly runs: Pick<Runs, "unfinished">;
  readonly ports: Pick<Ports, "childRuns" | "inventory" | "policy">;
}

/** The state that was read from a rollout's journal so far. The journal grows with every machine, so each entry is read only once. */
interface Read {
  last: number;
  plan?: RolloutPlan;
  /** Whether an approval request for the plan has been answered. */
  isDecided?: boolean;
  /** For each step name, the machine that the step belongs to and the kind of step. */
  steps: Map<string, readonly [machine: string, is: keyof typeof rolloutSteps | "child"]>;
  readonly turns: Map<string, Turn>;
  /** The machines whose first run was called off. */
  readonly retried: Set<string>;
}

const subjectOf = (id: string): Subject | undefined => (Object.hasOwn(subjects, id) ? subjects[id as keyof typeof subjects] : undefined);

/** Checks the shape of a plan, because a site's own function may have the id of a built-in rollout but record other results. */
const isPlan = (value: unknown): value is RolloutPlan =>
  isObject(value) && "left" in value && ["order", "there"].every((key) => Array.isArray(Reflect.get(value, key)));

const ended = ({ reason, run, status }: Ended): Turn =>
  status === "ok"
    ? { state: "done", run }
    : { state: status === "parked" ? "asking" : status === "cancelled" ? status : "failed", run, note: reason };

function takeEnd({ retried, turns }: Read, end: MachineEnd, at: number): void {
  const { excuse, machine, reason, run } = end;
  if (excuse === "unchanged" && !retried.has(machine)) {
    retried.add(machine);
    turns.delete(machine);
  } else if (excuse) turns.set(machine, { state: "left-alone", run, note: reason });
  else turns.set(machine, { ...turns.get(machine), ...ended(end), endedAt: at });
}

const isAtWork = ({ state }: Turn): boolean => state === "under-way" || state === "soaking";

/** Why an approved rollout, or some of its machines, cannot continue now. */
function obstacleOf(summary: RunSummary, recorded: Read["turns"], turns: Read["turns"]): string | undefined {
  if (summary.status !== "waiting") return undefined;
  if (waitsForHealth(summary) || ![...recorded.values(), ...turns.values()].some(isAtWork)) return summary.reason;
  const waits = [...turns].flatMap(([machine, { note, state }]) => (state === "waiting" ? `${machine}: ${note}` : []));
  return abridged(waits, 3, "; ") || undefined;
}

function take(read: Read, entry: Entry, subject: Subject): void {
  if (entry.is === "decided") read.isDecided = true;
  if (entry.is !== "done") return;
  const { at, result, step, timedOut } = entry;
  const { turns } = read;
  const change = (machine: string, turn: Turn) => turns.set(machine, { ...turns.get(machine), ...turn });
  if (step === subject.planStep && isPlan(result)) {
    read.plan = result;
    read.isDecided = false;
    const names = Object.entries({ ...rolloutSteps, child: subject.childStep });
    read.steps = new Map(
      result.order.flatMap(({ machine }) => names.map(([is, name]) => [name(machine), [machine, is as "child"]] as const)),
    );
    turns.clear();
    read.retried.clear();
    return;
  }
  const [machine, is] = read.steps.get(step.replace(/^again: |: its end.*| \(2\)$/, "")) ?? [];
  const found = (isObject(result) ? result : {}) as Partial<Ended & { ended: readonly MachineEnd[] }>;
  for (const end of found.ended ?? []) takeEnd(read, end, at);
  if (machine === undefined || found.ended) return;
  // Up to 0.8.0, the end of a machine that went alone was recorded without a list.
  if (is === "child" && found.status) change(machine, { ...ended(found as Ended), endedAt: at });
  else if (is === "child") turns.set(machine, { begunAt: at, ...turns.get(machine), state: "under-way" });
  else if (is === "against") typeof result === "string" && change(machine, { state: "left-alone", note: result });
  else if (is === "held") result === true && change(machine, { state: "done", note: "unhealthy and held", hasSoaked: true });
  else if (timedOut) change(machine, { state: "failed", note: "it did not stay healthy" });
  else change(machine, is === "healthy" ? { state: "soaking" } : { state: "done", hasSoaked: true });
}

/** Reads the tables of rollouts from their journals, and from the runs that they have started. */
export function createRollouts({ ports, runs, runtime }: Sources): Required<Pick<OperatorApi, "rollout" | "queued">> & {
  planned(run: Pick<PlannedRun, "function" | "steps">): RolloutTable | undefined;
} {
  const { clock, picture, store } = runtime;
  const open = new Map<string, Read>();

  const readOf = async (summary: RunSummary, subject: Subject): Promise<Read> => {
    const read: Read = open.get(summary.run) ?? { last: 0, steps: new Map(), turns: new Map(), retried: new Set() };
    if (summary.status === "finished") open.delete(summary.run);
    else open.set(summary.run, read);
    for (const { data, seq } of await store.log.read("journal", summary.subject, { after: read.last })) {
      // A concurrent call may have processed this entry already.
      if (seq <= read.last) continue;
      read.last = seq;
      take(read, data as unknown as Entry, subject);
    }
    return read;
  };

  /** A child run continues when its rollout is cancelled, so the machine's state is read from the child run. */
  const turnNow = async (parent: string, subject: Subject, emitted: string): Promise<Turn> => {
    const child = [parent, emitted, subject.event] as const;
    const end = await ports.childRuns.ended(...child);
    if (end) return ended(end);
    const summary = await runs.unfinished(ports.childRuns.idOf(...child));
    if (!summary) return { state: "under-way" };
    const isHeld = isHeldBack(summary) || isJobWait(summary.step);
    return { state: summary.status === "asking" ? "asking" : isHeld ? "waiting" : "under-way", run: summary.run, note: summary.reason };
  };

  const table = (course: Pick<Course, "subject" | "plan" | "turns" | "rest" | "obstacle">) => {
    const bootMs = (machine: string) => milliseconds(ports.inventory.has(machine) ? ports.inventory.machine(machine).bootTime : "5m");
    const guessMs = ({ expectedMs, machine, reboots = true }: Planned) => expectedMs ?? (reboots ? bootMs(machine) : 70_000);
    return tableOf({ ...course, now: clock.now(), soakMs: milliseconds(ports.policy.upgrade.soak), guessMs });
  };

  return {
    async rollout(summary) {
      const subject = subjectOf(summary.function);
      const read = subject && (await readOf(summary, subject));
      if (!subject || !read?.plan) return undefined;
      const turns = new Map(read.turns);
      const isOver = summary.status === "finished";
      const stepOf = (machine: string) =>
        read.retried.has(machine) ? secondAttempt(subject.childStep(machine)) : subject.childStep(machine);
      const refresh = async ([machine, turn]: [string, Turn]) =>
        turns.set(machine, { ...turn, ...(await turnNow(summary.run, subject, stepOf(machine))) });
      await Promise.all([...turns].filter(([, { state }]) => state === "under-way").map(refresh));
      // A canary's soak time starts when its run ends, which is a few seconds before the rollout's journal records it.
      const last = read.plan.order.findLast(({ machine }) => turns.has(machine));
      const turn = last && turns.get(last.machine);
      if (last && (turn?.state === "soaking" || (turn?.state === "done" && last.soaks && !turn.hasSoaked)))
        turns.set(last.machine, { ...turn, state: isOver ? "done" : "soaking" });
      // The approval request comes a moment after the plan. Until then, no machine is shown as queued.
      const isBeforeQuestion = summary.status === "running" && !read.isDecided && turns.size === 0;
      const unstarted = summary.status === "asking" || isBeforeQuestion ? "planned" : "queued";
      const obstacle = unstarted === "planned" ? read.plan.obstacle : obstacleOf(summary, read.turns, turns);
      return table({ subject, plan: read.plan, turns, obstacle, rest: isOver ? "not-started" : unstarted });
    },
    async queued() {
      const summaries = [...(await picture.records<RunSummary>("runs")).values()].map(({ value }) => value);
      const rollouts = summaries.filter(({ function: id, status }) => subjectOf(id) && status !== "asking" && status !== "finished");
      for (const run of open.keys()) if (!rollouts.some((one) => one.run === run)) open.delete(run);
      const queued = new Map<string, Queued>();
      for (const summary of rollouts.toSorted((a, b) => b.startedAt.localeCompare(a.startedAt))) {
        const subject = subjectOf(summary.function) as Subject;
        // While the store is down, use the entries that were read earlier, so that lists keep working.
        const { plan, turns } = (await readOf(summary, subject).catch(() => open.get(summary.run))) ?? {};
        for (const { machine, to } of plan?.order ?? [])
          if (!turns?.has(machine)) queued.set(machine, { run: summary.run, of: subject.is, to });
      }
      return queued;
    },
    planned({ function: id, steps }) {
      const subject = subjectOf(id);
      const plan = steps.find(({ step }) => step === subject?.planStep)?.found;
      return subject && isPlan(plan) ? table({ subject, plan, turns: new Map(), rest: "planned", obstacle: plan.obstacle }) : undefined;
    },
  };
}
