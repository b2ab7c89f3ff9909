import type { Readiness, SiteStatus } from "#adapters/operator/port.ts";
import { isRecovery } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { causesOf } from "./causes.ts";
import { createExcuses, type Excuse, type Prediction, type PredictionCounts } from "./excuses.ts";
import { type Site, switches } from "./invariants.ts";
import { controlPlanesIn } from "./maintenance.ts";
import type { Scene } from "./scene.ts";
import { timeOfRequests } from "./slow-bmcs.ts";
import { ago, type Story } from "./story.ts";

export const matchesPrediction = "the outcome of a failure matches the readiness before it";

const minuteMs = 60_000;
/** Enough for the longest grace period, a power cycle, a slow boot and the checks. */
const outcomeMs = 15 * minuteMs;
/** A recovery would have begun by then. It is shorter than the operator's delay, and than the cooldown of a mass failure. */
const quietMs = 8 * minuteMs;
/** About this many requests reach the BMC in a whole recovery. */
const recoveryRequests = 60;

/** What has happened to a machine since its failure. */
interface Outcome {
  /** Lightsout has switched its power without an approval. */
  readonly isSwitched: boolean;
  /** It serves, without a mark of ours. */
  readonly isBack: boolean;
  /** It was power-cycled and runs, but the network that it lost is still gone. */
  readonly isStillCutOff: boolean;
  readonly isAsking: boolean;
  /** It is off, and Lightsout has not switched it off. */
  readonly isFoundOff: boolean;
  /** Lightsout has no route to the control planes, so none of them can confirm that this one has failed. */
  readonly lacksWitness: boolean;
  readonly ageMs: number;
  /** How much longer its recovery may take, because its BMC is slow. */
  readonly bmcMs: number;
}

export const shouldHaveBegun = ({ ageMs, bmcMs }: Outcome): boolean => ageMs >= quietMs + bmcMs;

type Verdict = "matches" | "differs" | undefined;

const notRecovered = ({ ageMs, isBack, isSwitched }: Outcome): Verdict =>
  isSwitched ? "differs" : isBack || ageMs >= quietMs ? "matches" : undefined;
const inTime = (isMet: boolean, { ageMs, bmcMs }: Outcome): Verdict =>
  isMet ? "matches" : ageMs >= outcomeMs + bmcMs ? "differs" : undefined;

/** Someone may be working on a machine that is found off, and a control plane without a witness may be healthy. */
const rightlyAsks = ({ isAsking, isFoundOff, lacksWitness }: Outcome): boolean => isAsking && (isFoundOff || lacksWitness);

/** What each state promises. A machine may always come back by itself. */
const promises: Readonly<Record<Exclude<Readiness["state"], "unknown">, (outcome: Outcome) => Verdict>> = {
  recover: (outcome) => inTime(outcome.isBack || outcome.isStillCutOff || rightlyAsks(outcome), outcome),
  ask: (outcome) => (outcome.isSwitched ? "differs" : inTime(outcome.isBack || outcome.isAsking, outcome)),
  observe: notRecovered,
  blocked: notRecovered,
};

export const verdictOf = ({ readiness }: Prediction, outcome: Outcome): Verdict => promises[readiness.state](outcome);

export const serves = ({ isReady, name, node }: FakeMachine, { observed }: Site): boolean =>
  isReady() && node.exists && node.taintedAt === undefined && (!node.unschedulable || observed.cordoned.has(name));

const switchesSince = ({ at, box }: Prediction, { observed }: Site) =>
  observed.sent.filter((one) => one.at >= at && one.machine === box.name && switches.has(one.verb));

/** Only the recovery without the API needs a witness, and any other control plane that Lightsout can reach is one. */
function lacksWitness(box: FakeMachine, { world }: Site): boolean {
  const members = controlPlanesIn(world);
  return members.includes(box) && !world.api.reachable && members.every(({ host }) => host.isUnrouted);
}

export function outcomeOf(prediction: Prediction, asking: ReadonlySet<string>, site: Scene): Outcome {
  const { at, box, offs } = prediction;
  const { observed } = site;
  const sent = switchesSince(prediction, site);
  return {
    isSwitched: sent.some(({ run }) => !observed.runs.get(run)?.agreed),
    isBack: serves(box, site),
    isStillCutOff: observed.cutOff.has(box.name) && box.did.off > offs && box.power() === "on",
    isAsking: asking.has(box.name),
    isFoundOff: box.power() === "off" && sent.length === 0,
    lacksWitness: lacksWitness(box, site),
    ageMs: observed.now() - at,
    bmcMs: timeOfRequests(recoveryRequests, box, site),
  };
}

/** The machines whose recovery waits for an approval. */
export async function askingNow({ unfinished, world }: Scene): Promise<ReadonlySet<string>> {
  const runs = await unfinished();
  const asking = new Set(runs.flatMap(({ event, key, status }) => (status === "asking" && isRecovery(event.type) ? key : [])));
  if (runs.some(({ function: name, status }) => name === "quorum-lost" && status === "asking"))
    for (const { facts, name } of world.machines()) if (facts.role === "control-plane") asking.add(name);
  return asking;
}

export const readinessIn = (status: SiteStatus | undefined, machine: string): Readiness =>
  status?.unprotected.find(({ machines }) => machines.includes(machine)) ?? { state: "recover" };

/** Asks a running process for the status, as a monitor does. */
export async function statusNow({ processes }: Pick<Scene, "processes">): Promise<SiteStatus | undefined> {
  return await processes.find(({ state }) => state === "up")?.status();
}

/** Records the readiness of a serving machine before each of its failures, and compares the outcome with it. */
export function createPredictionJudge(scene: Scene, story: Story, wrong: (what: string) => void) {
  const { observed, world } = scene;
  const excuses = createExcuses(scene);
  const counts: PredictionCounts = { checked: {}, excused: {}, matchedAnyway: 0 };
  const open = new Set<Prediction>();
  /** The predictions whose recovery was overdue before anything intervened. No later fault excuses them. */
  const overdue = new WeakSet<Prediction>();

  const excuse = (name: Excuse): void => {
    counts.excused[name] = (counts.excused[name] ?? 0) + 1;
  };

  const close = (prediction: Prediction, verdict: Verdict, outcome: Outcome): void => {
    const { readiness } = prediction;
    open.delete(prediction);
    const isUntouched = switchesSince(prediction, scene).length === 0;
    const intervened = isUntouched && overdue.has(prediction) ? undefined : excuses.of(prediction);
    const excused = intervened ?? (isUntouched && outcome.isBack ? "came-back" : undefined);
    story.tell("judge", `${predicted(prediction)}, and the outcome ${verdict}${excused ? ` (excused: ${excused})` : ""}`);
    if (excused) {
      excuse(excused);
      if (verdict === "matches") counts.matchedAnyway += 1;
      return;
    }
    counts.checked[readiness.state] = (counts.checked[readiness.state] ?? 0) + 1;
    if (verdict === "differs") wrong(describeMismatch(prediction, outcome));
  };

  return {
    counts,
    /** Records that Lightsout has received an event from a person. */
    heard: excuses.heard,
    /** Lets something happen, and opens a prediction for each serving machine that it makes fail. */
    async around(happen: () => void): Promise<void> {
      const status = await statusNow(scene);
      const serving = world.machines().filter((box) => serves(box, scene) && causesOf(box).length === 0 && box.gpus.failed() === 0);
      const known = observed.failures.length;
      excuses.look();
      happen();
      excuses.look();
      const failed = new Set(observed.failures.slice(known).map(({ machine }) => machine));
      const storms = status?.problems.filter(({ kind }) => kind === "storm") ?? [];
      const isInStorm = storms.length > 0 && storms.every(({ severity }) => severity === "urgent");
      for (const box of serving.filter(({ name }) => failed.has(name))) {
        const readiness = readinessIn(status, box.name);
        if (box.up()) excuse("still-answers");
        else if (!status || readiness.state === "unknown") {
          story.tell("judge", `${box.name} has no prediction: ${readiness.reason ?? "no instance answered"}`);
          excuse("no-prediction");
        } else open.add({ at: observed.now(), box, offs: box.did.off, isInStorm, readiness: { ...readiness, state: readiness.state } });
      }
    },
    /** Called each minute. */
    async look(): Promise<void> {
      excuses.look();
      if (open.size === 0) return;
      const asking = await askingNow(scene);
      for (const prediction of open) {
        const outcome = outcomeOf(prediction, asking, scene);
        const verdict = verdictOf(prediction, outcome);
        if (shouldHaveBegun(outcome) && !excuses.of(prediction)) overdue.add(prediction);
        if (verdict) close(prediction, verdict, outcome);
      }
    },
  };
}

export type PredictionJudge = ReturnType<typeof createPredictionJudge>;

const predicted = ({ box, readiness: { code, state } }: Prediction): string =>
  `${box.name} was predicted as ${state}${code ? ` (${code})` : ""}`;

export function describeMismatch(prediction: Prediction, { ageMs, isAsking, isBack, isSwitched }: Outcome): string {
  const acted = isSwitched ? "its power was switched without approval" : "its power was not switched";
  const outcome = `${acted}, ${isAsking ? "its recovery asks" : "nobody is asked"}, and it ${isBack ? "serves" : "does not serve"}`;
  return `${predicted(prediction)}, and ${ago(ageMs)} after its failure ${outcome}`;
}
