import type { SiteStatus } from "#adapters/operator/port.ts";
import { dayMs, hourMs, minuteMs } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { isQuietRepair } from "./attention.ts";
import { causesOf, isMeantToServe } from "./causes.ts";
import { cannotSwitch, failsAfterBoot, mayBudgetReturn, type Prediction } from "./excuses.ts";
import { evictionIsOnTime, failoverIsOnTime, runMovablePods, timeFailover } from "./failover-times.ts";
import { followForecast, forecastIsTrue } from "./forecasts.ts";
import type { Happening } from "./happenings.ts";
import { useBudget } from "./invariants.ts";
import { happening } from "./kept.ts";
import { askingNow, describeMismatch, outcomeOf, readinessIn, serves, shouldHaveBegun, statusNow, verdictOf } from "./predictions.ts";
import type { Scene } from "./scene.ts";
import { answerWhatIsAsked, repair } from "./settle.ts";
import { findOutlasted, findOutOfService, healthyMachinesServe, nothingOutlastsItsReason } from "./settled-leftovers.ts";
import { timeOfRequests } from "./slow-bmcs.ts";
import type { Story } from "./story.ts";
import { findUntrueReadiness, readinessIsTrue } from "./true-obstacles.ts";

export const matchesWhenSettled = "in a settled site, the outcome of a hang matches the readiness before it";
export const unprotectedIsListed = "in a settled site, a machine that is not protected is on the list, unless someone chose that";
const apiReturns = "in a settled site, the API is back once people have followed Lightsout's advice";
export const reloadDelaysNothing = "a reload delays no recovery";

/** The end of a history, in which only lasting faults remain and then one machine hangs. */
export interface SettledPhase {
  /** Someone first resets the machines that still hang. Otherwise they stay down. */
  readonly resets?: boolean;
  /** The last happenings, whose times count from the start of the phase. Faults that last for a day stay. */
  readonly happenings: readonly Happening[];
  /** The machine that hangs. If it does not serve by then, the next one that does. */
  readonly machine: string;
  /** After the hang, the configuration is reloaded again and again until the recovery has begun. */
  readonly reloads?: boolean;
}

/** How the settled phase of a history has ended. */
export interface SettledResult {
  /** The readiness of the machine that hung. `none`: no machine served, so none could hang. */
  readonly predicted: string;
  readonly matches: boolean;
  /** Set if the times of its pods were compared with `why`. */
  readonly isTimed?: true;
}

/** What a phase at the end of a history works with. */
export interface Stage {
  readonly scene: Scene;
  readonly story: Story;
  /** Advances the time, and returns false if the history has ended. */
  readonly pass: (ms: number) => Promise<boolean>;
  readonly play: (happening: Happening) => void;
  readonly wrong: (invariant: string, what: string | undefined) => void;
}

/** A failed recovery counts towards a mass failure for an hour, its cooldown takes ten minutes, and the list needs some more. */
const calmMs = hourMs + 15 * minuteMs;
/** The last happenings take their course, and then their later steps are played at once. Work that repeats forever is not awaited. */
const lastSteps = { hurriedFromMinute: 15, untilMinute: 20 };
const nextReadingMinutes = 10;
const maxWaitMs = 4 * hourMs;

/** The machines that serve, and whose recovery would meet no fault that readiness cannot know. */
function candidates(scene: Scene): readonly FakeMachine[] {
  const isSound = (box: FakeMachine) => causesOf(box).length === 0 && !failsAfterBoot(box, scene) && !cannotSwitch(box, scene);
  return scene.world.machines().filter((box) => serves(box, scene) && isMeantToServe(box, scene) && isSound(box));
}

function machineToHang({ machine }: SettledPhase, scene: Scene): FakeMachine | undefined {
  const all = candidates(scene).filter(({ facts }) => facts.pool !== "gpu" || machine.startsWith("gpu-"));
  return all.find(({ name }) => name >= machine) ?? all[0];
}

/** Whether a lasting fault could keep the API down. Nothing is predicted without the API, so such a fault is left out. */
function endsQuorum({ lasts, machine }: Happening, scene: Scene): boolean {
  const members = candidates(scene).filter(({ facts }) => facts.role === "control-plane");
  return lasts * 1000 >= dayMs && scene.world.machine(machine).facts.role === "control-plane" && members.length < 3;
}

/** When a machine last failed, or Lightsout last worked on a failed one. */
function disturbedAt({ observed }: Scene): number {
  const restarts = [...observed.runs.values()].filter((run) => useBudget.includes(run.function) && run.acts.size > 0);
  return Math.max(observed.failures.at(-1)?.at ?? 0, ...restarts.map(({ acted = 0, ended = acted }) => ended));
}

/** Ends the temporary faults. Open questions stay, and people help only until the API is back. */
async function stopFaults({ resets }: SettledPhase, stage: Stage): Promise<boolean> {
  const { pass, play, scene, story } = stage;
  const { processes, world } = scene;
  scene.isRepaired = true;
  for (let minute = 0; minute === 0 || (scene.isPending() && minute < lastSteps.untilMinute); minute += 1) {
    if (minute >= lastSteps.hurriedFromMinute) scene.runPending();
    if (!(await pass(minuteMs))) return false;
    repair(scene);
  }
  if (!processes.some(({ state }) => state === "up")) scene.start();
  story.tell("!", "the settled phase begins: all temporary faults have ended");
  for (const box of world.machines()) {
    const isStuck = !box.up() && box.uptimeMs() > box.host.bootMs && box.facts.pool !== "gpu" && isMeantToServe(box, scene);
    const isReset = box.power() === "on" && (resets || (!world.api.reachable && box.facts.role === "control-plane"));
    if (isStuck && isReset) play(happening(0, "reboots", box.name));
  }
  return await restoreApi(stage);
}

/** If the API stays down, people follow Lightsout's advice until it is back. */
async function restoreApi({ pass, scene }: Stage): Promise<boolean> {
  const { clock, world } = scene;
  const begunAt = clock.mono();
  if (!world.api.reachable && !(await pass(5 * minuteMs))) return false;
  // The first answer is the one of a full hour, which also restarts a machine.
  for (let tenMinutes = 5; !world.api.reachable && clock.mono() - begunAt < maxWaitMs; tenMinutes += 1) {
    await answerWhatIsAsked(scene, tenMinutes);
    if (!(await pass(10 * minuteMs))) return false;
  }
  return true;
}

/** Waits until the site has been calm for an hour, and no budget is about to return. */
async function waitForCalm({ pass, scene }: Stage): Promise<boolean> {
  const { clock, processes, world } = scene;
  const begunAt = clock.mono();
  // A wrong clock stays wrong, and the instance that is furthest behind is the last to end a mass failure.
  const times = [clock.now(), ...processes.filter(({ state }) => state === "up").map((process) => process.now())];
  const skewMs = Math.round((Math.max(...times) - Math.min(...times)) / minuteMs) * minuteMs;
  const isCalm = (now: number) =>
    now - Math.max(begunAt, disturbedAt(scene)) >= calmMs + skewMs &&
    !world.machines().some(({ name }) => mayBudgetReturn(name, now - 10 * minuteMs, now + 25 * minuteMs, scene));
  while (!isCalm(clock.mono()) && clock.mono() - begunAt < maxWaitMs) if (!(await pass(minuteMs))) return false;
  return true;
}

/** Describes a machine that is not protected, although nobody chose that and the attention list does not say so. */
function findUnlisted({ problems, unprotected }: SiteStatus, { observed, world }: Scene): string | undefined {
  const isOut = (name: string) => isQuietRepair(world.machine(name), 0, { observed });
  const listed = new Set(
    problems.flatMap(({ machines, outForRepair, severity }) =>
      machines.filter((name) => severity !== "news" || (outForRepair && isOut(name))),
    ),
  );
  const isMemberListed = world.machines().some(({ facts, name }) => facts.role === "control-plane" && listed.has(name));
  for (const { class: kind, code, machines, state } of unprotected) {
    if (kind === "chosen" || kind === "limit") continue;
    // A problem of the whole site, or of another etcd member, names its cause and not the machines that it blocks.
    if (problems.some((problem) => problem.kind === code) || (code === "quorum" && isMemberListed)) continue;
    const machine = machines.find((name) => !listed.has(name));
    if (machine !== undefined) return `${machine} has the readiness ${state} (${code}), and no problem names it`;
  }
  return undefined;
}

/** Hangs the machine, and returns whether the outcome matches the prediction. Returns `undefined` if the history ends first. */
async function judgeHang({ pass, play, scene, wrong }: Stage, prediction: Prediction, reloads: boolean): Promise<boolean | undefined> {
  const { name } = prediction.box;
  play(happening(0, "hangs", name));
  let hasBegun = false;
  // A reload restarts the readings before an action, so a slow BMC must be able to finish them between two reloads.
  const reloadMinutes = 1 + Math.floor(timeOfRequests(60, prediction.box, scene) / minuteMs);
  for (let minute = 0; ; minute += 1) {
    if (reloads && !hasBegun && minute % reloadMinutes === 0) play(happening(0, "the configuration changes", name));
    if (!(await pass(minuteMs))) return undefined;
    const outcome = outcomeOf(prediction, await askingNow(scene), scene);
    const verdict = verdictOf(prediction, outcome);
    hasBegun ||= outcome.isSwitched || outcome.isAsking;
    const isDelayed = reloads && !verdict && !hasBegun && shouldHaveBegun(outcome);
    if (isDelayed) wrong(reloadDelaysNothing, `with a reload every ${reloadMinutes} min, ${describeMismatch(prediction, outcome)}`);
    if (verdict === "differs") wrong(matchesWhenSettled, describeMismatch(prediction, outcome));
    if (verdict || isDelayed) return verdict === "matches";
  }
}

/** Plays the settled phase. Nothing can intervene in it, so no mismatch is excused. Returns `undefined` if the history ends first. */
export async function playSettledPhase(phase: SettledPhase, stage: Stage): Promise<SettledResult | undefined> {
  const { pass, play, scene, story, wrong } = stage;
  if (!(await stopFaults(phase, stage))) return undefined;
  const begunAt = scene.clock.mono();
  for (const next of phase.happenings) {
    if (!(await pass(begunAt + next.at * 1000 - scene.clock.mono()))) return undefined;
    if (!endsQuorum(next, scene)) play(next);
  }
  if (!(await waitForCalm(stage))) return undefined;
  const { api } = scene.world;
  if (!api.reachable && !((await restoreApi(stage)) && (await waitForCalm(stage)))) return undefined;
  if (!api.reachable) {
    wrong(apiReturns, `the API is still down after ${maxWaitMs / hourMs} hours`);
    return { predicted: "none", matches: false };
  }

  let status = await statusNow(scene);
  // A missed call leaves the readiness unknown until the next reading.
  const isUnread = (box?: FakeMachine) => box && scene.bmcs.missedBy(box.name) > 0 && readinessIn(status, box.name).state === "unknown";
  // Meanwhile, a machine that also has outlets would ask before it uses them.
  const fallsBack = ({ facts, name }: FakeMachine) =>
    facts.mains && scene.bmcs.missedBy(name) > 0 && readinessIn(status, name).code === "bmc-unreachable";
  const awaitsReading = () => isUnread(machineToHang(phase, scene)) || candidates(scene).some(fallsBack);
  for (let minute = 0; minute < nextReadingMinutes && awaitsReading(); minute += 1) {
    if (!(await pass(minuteMs))) return undefined;
    status = await statusNow(scene);
  }
  if (status) {
    wrong(nothingOutlastsItsReason, await findOutlasted(status, scene));
    wrong(healthyMachinesServe, await findOutOfService(scene));
    for (const one of candidates(scene)) wrong(readinessIsTrue, findUntrueReadiness(one, readinessIn(status, one.name), scene));
  }

  const box = machineToHang(phase, scene);
  if (!box) return { predicted: "none", matches: true };
  const readiness = status && readinessIn(status, box.name);
  if (!readiness || readiness.state === "unknown") {
    wrong(matchesWhenSettled, `${box.name} has no prediction: ${readiness?.reason ?? "no instance answered"}`);
    return { predicted: "unknown", matches: false };
  }
  wrong(unprotectedIsListed, findUnlisted(status, scene));
  const { state } = readiness;
  story.tell("judge", `${box.name} is predicted as ${state}${readiness.reason ? `: ${readiness.reason}` : ""}`);
  const isTimed = state === "recover" && runMovablePods(box, scene);
  const why = isTimed ? await scene.processes.find((process) => process.state === "up")?.why(box.name) : undefined;
  const compareTimes = isTimed ? timeFailover(box, why, scene) : undefined;
  const compareForecast = isTimed ? followForecast(box, why, scene) : undefined;
  const prediction = { at: scene.observed.now(), box, offs: box.did.off, isInStorm: false, readiness: { ...readiness, state } };
  const matches = await judgeHang(stage, prediction, phase.reloads ?? false);
  const times = compareTimes?.();
  const untrue = compareForecast?.();
  if (matches === undefined) return undefined;
  if (!matches || !times) return { predicted: state, matches };
  story.tell("judge", `the pods of ${box.name} were ${times.summary}`);
  wrong(failoverIsOnTime, times.failover);
  wrong(evictionIsOnTime, times.eviction);
  wrong(forecastIsTrue, untrue);
  return { predicted: state, matches: !times.failover && !times.eviction && !untrue, isTimed: true };
}

/** The settled phases of all histories: how many there were, by prediction, and how many did not match. */
export function sumSettled(results: readonly SettledResult[]): { phases: number; mismatches: number; lines: string[] } {
  const phases = results.filter(({ predicted }) => predicted !== "none").length;
  const mismatches = results.filter(({ matches }) => !matches).length;
  const timed = results.filter(({ isTimed }) => isTimed).length;
  const rows = [...Map.groupBy(results, ({ predicted }) => predicted)].map(([predicted, group]) => {
    const name = predicted === "none" ? "nothing could hang" : predicted;
    return `  ${name.padEnd(22)}${String(group.length).padStart(8)}`;
  });
  return { phases, mismatches, lines: [`Settled phases: ${phases}, of which ${timed} were timed, with ${mismatches} mismatches`, ...rows] };
}
