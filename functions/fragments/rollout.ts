import { type Duration, explain, milliseconds, runCancelRequested, type Step, TerminalError } from "#events";
import type { Ended } from "../fleet/child-runs.ts";
import { isServing, nodeWithGpus } from "../gpus/offered.ts";
import { limitOf, type Planned, type RolloutPlan, rolloutResult, rolloutSteps, type Subject } from "../rules/rollout-plan.ts";
import { dispatch, quietPause, untilItsTurn, untilQuietHoursEnd } from "./dispatch.ts";
import { runningAnywhere } from "./moved.ts";
import { type RolloutPorts, roomFor, type Standing } from "./rollout-room.ts";
import { scales } from "./sleeper.ts";
import { prefixed } from "./steps.ts";
import { noteAgents, whyNoPodsAnyMore } from "./takes-pods.ts";

/** What tells one kind of rollout from another. */
export interface Rollout {
  readonly subject: Subject;
  readonly plan: RolloutPlan;
  /** It goes on during quiet hours. */
  readonly now: boolean;
  /** The data of the event that changes one machine. */
  dataFor(planned: Planned, isCanary: boolean): object;
  /** Whether a canary's run has tested what it should. If somebody else has changed the machine, the next one like it is the canary. */
  hasTested(ended: Ended): boolean;
  /** Whether a canary still has its target. */
  keeps(planned: Planned, signal: AbortSignal): Promise<boolean>;
}

/** A rollout at work. All of this follows from the results of its steps, so a replay arrives at the same. */
interface Progress extends Rollout, Standing {
  readonly done: Planned[];
  readonly underWay: Map<string, Planned>;
  /** The kinds of machines whose canary has succeeded. */
  readonly tested: Set<string>;
  readonly failures: string[];
  looks: number;
}

/** How long one machine may take, including the time in which people are asked. */
const perMachine: Duration = "26h";

const kindOf = ({ profile, role }: Planned): string => `${role} ${profile}`;

/**
 * Carries an approved plan out, and returns the result of a run that had nothing to do. Canaries and control planes go alone, other workers
 * side by side as far as the plan allows. After a failure no machine begins, and those under way end.
 */
export async function rollOut(rollout: Rollout, step: Step, ports: RolloutPorts): Promise<string | undefined> {
  const { plan, subject } = rollout;
  if (plan.order.length > 0) await untilItsTurn("rollout", step, ports);
  const progress: Progress = { ...rollout, done: [], underWay: new Map(), tested: new Set(), failures: [], looks: 0 };
  const reached = await beginEach(progress, step, ports);
  while (progress.underWay.size > 0) await untilEndOrRoom([], progress, step, ports);
  const { done, failures } = progress;
  if (failures.length > 0) {
    const changed = `${subject.done.replace(/^./, (first) => first.toUpperCase())}: ${list(done)}`;
    const more = failures.length > maxFailures ? `; and ${failures.length - maxFailures} more` : "";
    throw new TerminalError(
      `${failures.slice(0, maxFailures).join("; ")}${more}. ${changed}. Not started: ${list(plan.order.slice(reached))}`,
      {
        hint: "Fix this, then start the rollout again: it continues from there",
      },
    );
  }
  const result = rolloutResult(subject, plan, done);
  if (done.length === 0) step.endsAs("needless");
  else step.endsAs(undefined, result);
  return done.length === 0 ? result : undefined;
}

/** A reason must stay short enough for the journal. The table has every machine. */
const maxFailures = 3;
const maxNamed = 20;

function list(machines: readonly Planned[]): string {
  const names = machines.slice(0, maxNamed).map(({ machine }) => machine);
  return `${names.join(", ") || "none"}${machines.length > maxNamed ? ` and ${machines.length - maxNamed} more` : ""}`;
}

/** Begins the machines in their order, until one fails. Returns how many of them it has reached. */
async function beginEach(progress: Progress, step: Step, ports: RolloutPorts): Promise<number> {
  const { failures, plan, subject, tested, underWay } = progress;
  const lastOfKind = new Map(plan.order.map((one) => [kindOf(one), one]));
  let room = 0;
  for (const [index, next] of plan.order.entries()) {
    const { machine } = next;
    while (room === 0 && underWay.size > 0 && failures.length === 0)
      room = await untilEndOrRoom(companions(index, progress), progress, step, ports);
    if (failures.length > 0) return index;
    if (room === 0 && !progress.now) await untilQuietHoursEnd(`the ${subject.is} of ${machine}`, step, ports);
    const against = await step.read(rolloutSteps.against(machine), async () => (await ports.restrictions.whyLeftAlone(machine)) ?? null);
    if (against === null && room === 0) room = await untilFit(index, progress, step, ports);
    if (failures.length > 0) return index;
    room = Math.max(0, room - 1);
    if (against !== null) continue;
    const isCanary = !tested.has(kindOf(next));
    const child = { name: subject.childStep(machine), event: subject.event, data: progress.dataFor(next, isCanary) };
    if (!goesAlone(next, progress)) {
      await step.emit(child.name, child.event, child.data);
      underWay.set(machine, next);
      continue;
    }
    const ended = await dispatch({ ...child, within: perMachine, pause: quietPause(step, ports) }, step, ports);
    noteEnd(next, ended, progress);
    if (ended.status !== "ok" || !isCanary || !progress.hasTested(ended)) continue;
    tested.add(kindOf(next));
    if (lastOfKind.get(kindOf(next)) === next) continue;
    const its = prefixed(step, `the canary ${machine}: `);
    const agents = await noteAgents(machine, its, ports);
    const stayed = await soaked(next, progress, step, ports);
    const why = stayed ? await whyNoPodsAnyMore(machine, agents, its, ports) : null;
    if (!stayed || why) failures.push(`${machine} did not stay healthy after its ${subject.is} to ${next.to}${why ? `: ${why}` : ""}`);
  }
  return plan.order.length;
}

const goesAlone = (one: Planned, { plan, tested }: Progress): boolean => limitOf(plan, one) === 1 || !tested.has(kindOf(one));

/** The machines from `index` on that may be away together with each other, and with those under way. */
function companions(index: number, progress: Progress): Planned[] {
  const { plan, underWay } = progress;
  const first = underWay.values().next().value ?? plan.order[index];
  const next = first ? plan.order.slice(index, index + limitOf(plan, first) - underWay.size) : [];
  const other = next.findIndex((one) => one.pool !== first?.pool || goesAlone(one, progress));
  return other === -1 ? next : next.slice(0, other);
}

function noteEnd(one: Planned, { reason, run, status }: Ended, { done, failures, underWay }: Progress): void {
  underWay.delete(one.machine);
  if (status === "ok") done.push(one);
  else failures.push(`${one.machine}: ${status}: ${reason} (lightsout show ${run})`);
}

/** While no machine is under way: waits until the next may begin, and returns how many may. Notes a failure if that takes too long. */
async function untilFit(index: number, progress: Progress, step: Step, ports: RolloutPorts): Promise<number> {
  const together = companions(index, progress);
  const upcoming = together.length > 0 ? together : progress.plan.order.slice(index, index + 1);
  const machine = upcoming[0]?.machine;
  const look = (signal: AbortSignal) => roomFor(upcoming, progress, ports, signal);
  const options = { every: "15s", within: "1h", planned: upcoming.length } as const;
  const room = await step.until(`all is well before ${machine}`, async (signal) => (await look(signal)).count || undefined, options);
  if (room) return room;
  const obstacle = await step.read(`what stands before ${machine}`, (signal) => look(signal).then(({ why }) => why ?? null, explain));
  if (obstacle !== null) progress.failures.push(`the ${progress.subject.is} of ${machine} was not started: ${obstacle}`);
  return 1;
}

/** While machines are under way: waits until one of them has ended or some of `upcoming` may join them, and returns how many may. */
async function untilEndOrRoom(upcoming: readonly Planned[], progress: Progress, step: Step, ports: RolloutPorts): Promise<number> {
  const { childRuns, history, policy } = ports;
  const { subject, underWay } = progress;
  const machines = [...underWay.keys()];
  const runOf = (machine: string) => childRuns.idOf(step.self.run, subject.childStep(machine), subject.event);
  const pause = quietPause(step, ports);
  const look = async (signal: AbortSignal) => {
    // The ends are read last, so that a failure during the other readings lets no machine begin.
    const mayBegin = upcoming.length > 0 && (progress.now || policy.quietUntil(history.now()) === undefined);
    const room = mayBegin
      ? await roomFor(upcoming, progress, ports, signal).then(
          ({ count }) => count,
          () => 0,
        )
      : 0;
    const all = await Promise.all(machines.map((machine) => childRuns.ended(step.self.run, subject.childStep(machine), subject.event)));
    const ended = machines.flatMap((machine, at) => (all[at] && all[at].status !== "parked" ? { machine, ...all[at] } : []));
    if (ended.length > 0) return { ended, room: 0 };
    // A run that is parked may yet turn out to have failed.
    if (room > 0 && all.every((one) => one === undefined)) return { ended, room };
    const held = await Promise.all(machines.map((machine) => pause.hasBegun(runOf(machine))));
    return held.every(Boolean) ? ("paused" as const) : undefined;
  };
  progress.looks += 1;
  const name = `one of ${machines.length} machines ends${upcoming.length > 0 ? ", or more may begin" : ""} (${progress.looks})`;
  const planned = { ended: machines.map((machine) => ({ machine, run: "plan", status: "ok" as const, reason: "planned" })), room: 0 };
  const news = await step.until(name, look, { every: "5s", within: perMachine, planned });
  if (news === "paused") {
    await pause.untilOver(`${machines[0]} (pause ${progress.looks})`);
    return 0;
  }
  for (const { machine, ...end } of news?.ended ?? []) noteEnd(underWay.get(machine) as Planned, end, progress);
  if (news) return news.room;
  // Nobody expects a machine to change days after its rollout has failed.
  const reason = `it has not ended within ${perMachine}`;
  for (const one of [...underWay.values()]) {
    await step.emit(`${subject.childStep(one.machine)}: end it`, runCancelRequested, { run: runOf(one.machine), reason });
    noteEnd(one, { run: runOf(one.machine), status: "cancelled", reason }, progress);
  }
  return 0;
}

/** Whether a canary is still healthy, in the same boot, at the end of the soak time. */
async function soaked(canary: Planned, { keeps }: Rollout, step: Step, ports: RolloutPorts): Promise<boolean> {
  const { machine, to } = canary;
  const healthy = async (signal: AbortSignal, boot?: string) => {
    const [now, node] = await Promise.all([runningAnywhere(machine, ports, signal), nodeWithGpus(machine, ports, signal)]);
    const runs = now.stage === "running" && now.ready && !now.pending && (boot ?? now.bootId) === now.bootId;
    return runs && isServing(machine, node, ports) && (await keeps(canary, signal)) ? { boot: now.bootId } : undefined;
  };
  if (scales(machine, ports)) {
    // The two checks around the soak take up to two minutes each.
    const forMs = milliseconds(ports.policy.upgrade.soak) + 5 * 60_000;
    await step.run(`keep ${machine} awake`, () => ports.capacity.keepAwake(machine, forMs, `it is a canary for ${to}`));
  }
  const look = { every: "5s", within: "2m", planned: { boot: "plan" } } as const;
  const before = await step.until<{ boot: string }>(rolloutSteps.healthy(machine), (signal) => healthy(signal), look);
  if (!before) return false;
  await step.sleep(`see whether ${machine} stays healthy`, ports.policy.upgrade.soak);
  return (await step.until(rolloutSteps.healthyStill(machine), (signal) => healthy(signal, before.boot), look)) !== undefined;
}
