// At the end of a history, the operator of the tables works through the attention list, and the advice is judged by where it leads.
import { type AttentionEntry, hourMs, minuteMs } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { follow, manualStepOf, prepareWake, type SuggestedCommand } from "#test/ordinary/follow.ts";
import type { Happening } from "./happenings.ts";
import type { SeenRun } from "./observed.ts";
import { heedsWarning } from "./people.ts";
import { serves, statusNow } from "./predictions.ts";
import type { Scene } from "./scene.ts";
import { isHealthy } from "./settled-leftovers.ts";
import type { Stage } from "./settled-phase.ts";
import { ago } from "./story.ts";
import { typeCommand, workplaceIn } from "./workplace.ts";

export const adviceEnds = "following the first two suggestions ends a problem, or leads to a manual step";
export const adviceIsAccepted = "a suggested command is never refused";
export const adviceHasNoCircle = "advice never goes in a circle";
export const adviceIsHarmless = "following advice never harms a healthy machine";

export interface AdvicePhase {
  /** These faults all begin with the phase, and add to the problems that the history has left. */
  readonly happenings: readonly Happening[];
}

/** The operator answers advice that has been listed for one round, so none is refused only because the list lags. */
const roundMs = 5 * minuteMs;
/** The phase ends once nothing but manual steps has remained for so long. */
const quietMs = 15 * minuteMs;
/** Advice that stays on the list is followed again after this time. */
const againMs = 20 * minuteMs;
/** A problem without a manual step may keep the same advice for so long. A mass failure takes 70 minutes to end by itself. */
const inVainMs = 90 * minuteMs;
const maxPhaseMs = 6 * hourMs;
/** One retry is reasonable. */
const maxTries = 2;

/** A run that a suggested command has started. */
interface Request {
  readonly command: string;
  readonly run: SeenRun;
  /** Set if its machine was healthy and in service: the counters of that machine before the command. */
  readonly didBefore: FakeMachine["did"] | undefined;
}

const isWell = (box: FakeMachine, scene: Scene): boolean => isHealthy(box) && serves(box, scene);
const keyOf = ({ advice, id }: AttentionEntry): string => JSON.stringify([id, manualStepOf(advice)?.code, advice?.map(commandOf)]);
const commandOf = ({ is, text }: NonNullable<AttentionEntry["advice"]>[number]) => is === "command" && text;

/** A drill or an upgrade may restart a healthy machine, but only after a drain, and the machine must return. */
function findHarm({ command, didBefore, run }: Request, scene: Scene): string | undefined {
  if (!didBefore) return undefined;
  const box = scene.world.machine(run.machine);
  if (box.did.wipe > didBefore.wipe) return `${command} has wiped ${box.name}`;
  if (run.hard && box.did.off > didBefore.off) return `${command} has cut the power of ${box.name} without a drain`;
  const isOut = !serves(box, scene) && run.acts.size > 0 && !scene.observed.pool.wasPutToSleep(box.name);
  return isOut ? `${command} has taken ${box.name} out of service` : undefined;
}

/** Follows single entries, and judges each thing that the operator does for them. */
function createFollower({ scene, story, wrong }: Stage) {
  const { observed, world } = scene;
  const workplace = workplaceIn(scene, story);
  const tries = new Map<string, number>();
  const requests = new Set<Request>();

  const count = (action: string) => {
    const times = (tries.get(action) ?? 0) + 1;
    tries.set(action, times);
    if (times > maxTries) wrong(adviceHasNoCircle, `the operator was told ${times} times: ${action}`);
  };
  const onWork = (machine: string, work: string) => {
    count(`${work} ${machine}`);
    workplace.onWork(machine, work);
  };
  const type = async ({ action, readOnly, text }: SuggestedCommand) => {
    const answered = (await scene.unfinished()).find(({ run }) => run === action?.target);
    // Each turn of a circle may have a new run.
    if (!readOnly) count(answered ? text.replace(answered.run, `<${answered.function} of ${answered.key}, ${answered.step}>`) : text);
    const approvesMachine = action?.verb === "approve" && answered && world.ports.inventory.has(answered.key);
    if (approvesMachine && !(await prepareWake(answered.key, { ...workplace, onWork, type }))) return;
    const healthy = new Map(world.machines().flatMap((box) => (isWell(box, scene) ? [[box.name, { ...box.did }] as const] : [])));
    const olderRuns = observed.runs.size;
    const typed = await typeCommand(text, scene);
    if (typed?.exit) wrong(adviceIsAccepted, `${text}: ${typed.out}`);
    if (readOnly) return;
    story.tell("operator", `$ ${text}: ${typed?.out ?? "no reply yet"}`);
    // The list needs a moment to show the command's effect on other entries.
    await scene.clock.sleep(minuteMs);
    for (const run of observed.runs.values().drop(olderRuns))
      if (run.isOrdered) requests.add({ command: text, run, didBefore: healthy.get(run.machine) });
  };

  return {
    async follow({ advice = [], id, what, why }: AttentionEntry): Promise<void> {
      const { code, machine } = manualStepOf(advice) ?? {};
      if ((code === "unplug" || code === "power-cycle") && machine && isWell(world.machine(machine), scene))
        wrong(adviceIsHarmless, `${id} asks the operator to ${code} ${machine}`);
      if (!heedsWarning(`${what} ${why}`, world)) await follow(advice, { ...workplace, onWork, type });
    },
    judgeEndedRuns(): void {
      for (const request of requests.values().filter(({ run }) => run.ended !== undefined)) {
        requests.delete(request);
        const { hasBmcReturned = false, isRefused, reason } = request.run;
        if (isRefused && !observed.except("stale-advice", hasBmcReturned))
          wrong(adviceIsAccepted, `the run of ${request.command} was refused: ${reason}`);
        wrong(adviceIsHarmless, findHarm(request, scene));
      }
    },
  };
}

/** The problems that have advice. News needs no answer, and a site's own entries have no typed advice. */
async function listed(scene: Scene): Promise<Map<string, AttentionEntry>> {
  const problems = (await statusNow(scene))?.problems ?? [];
  return new Map(problems.filter(({ advice, severity }) => advice && severity !== "news").map((entry) => [keyOf(entry), entry]));
}

/** Follows all advice until only manual steps remain. */
export async function playAdvicePhase({ happenings }: AdvicePhase, stage: Stage): Promise<void> {
  const { pass, play, scene, story, wrong } = stage;
  const { clock } = scene;
  story.tell("!", "the advice phase begins: an operator works through the list");
  for (const happening of happenings) play(happening);
  const follower = createFollower(stage);
  const begunAt = clock.mono();
  let known = new Map<string, { readonly since: number; dueAt: number }>();
  for (let busyAt = begunAt; clock.mono() - busyAt < quietMs && (await pass(roundMs)); ) {
    follower.judgeEndedRuns();
    const entries = await listed(scene);
    const now = clock.mono();
    if (now - begunAt > maxPhaseMs) return wrong(adviceEnds, `the advice still changes after ${ago(maxPhaseMs)}: ${[...entries.keys()]}`);
    known = new Map(entries.keys().map((key) => [key, known.get(key) ?? { since: now, dueAt: now + roundMs }]));
    for (const [key, times] of known) {
      const entry = entries.get(key);
      const isManual = manualStepOf(entry.advice) !== undefined;
      if (times.since === now) story.tell("list", `${entry.id}: ${entry.what} [${entry.advice.map(({ text }) => text).join(" | ")}]`);
      // The operator has done what a request to unplug a dead machine asks, so that request must end too.
      const mustEnd = !isManual || asksToUnplugDead(entry, scene);
      if (mustEnd || times.since === now) busyAt = now;
      if (mustEnd && now - times.since > inVainMs)
        return wrong(adviceEnds, `${entry.id} is still listed after ${ago(now - times.since)}: ${entry.what} (${entry.commands})`);
      if (now < times.dueAt || !(await listed(scene)).has(key)) continue;
      times.dueAt = mustEnd ? now + againMs : Number.POSITIVE_INFINITY;
      await follower.follow(entry);
    }
  }
}

function asksToUnplugDead({ advice }: AttentionEntry, { hardwareOf }: Scene): boolean {
  const manual = manualStepOf(advice);
  return manual?.code === "unplug" && hardwareOf(manual.machine).isDead();
}
