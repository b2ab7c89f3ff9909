import type { Readiness, ReadinessState } from "#adapters/operator/port.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { type Site, takesAway } from "./invariants.ts";
import type { SeenRun, Sent } from "./observed.ts";
import type { Scene } from "./scene.ts";
import { isUnplugged } from "./slow-bmcs.ts";

/** The readiness of a machine just before it failed. */
export interface Prediction {
  readonly at: number;
  readonly box: FakeMachine;
  /** How often it had been powered off by then. */
  readonly offs: number;
  /** A mass failure was going on, so its whole cooldown was still to come. */
  readonly isInStorm: boolean;
  readonly readiness: Readiness & { readonly state: Exclude<ReadinessState, "unknown"> };
}

/** Why the outcome of a failure need not match a prediction. */
const excuses = {
  "still-answers": "the machine is unhealthy and still answers, but readiness predicts a hang",
  "came-back": "the machine came back without Lightsout",
  "no-prediction": "no instance answered, or the readiness was unknown",
  person: "a person's request concerned the machine or the whole site",
  "second-fault": "another fault began or ended, too late for the prediction to know",
  "hidden-fault": "the machine had a fault that only a power cycle shows",
  "budget-taken": "a machine that had failed earlier then took the last of the fleet's budget",
  "missed-reading": "a missed reading predicted an approval for the outlets, but the BMC then cut the power",
  "short-block": "the block could end by itself before the outcome was judged",
} as const;

export type Excuse = keyof typeof excuses;

export interface PredictionCounts {
  /** By the predicted state. No excuse applied to these, and their outcome depended on Lightsout. */
  readonly checked: Partial<Record<ReadinessState, number>>;
  readonly excused: Partial<Record<Excuse, number>>;
  /** How many of the excused had the predicted outcome. */
  matchedAnyway: number;
}

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
/** How long Lightsout may need to notice a change of a machine, and of the cluster or its own instances. */
const unnoticedMs = { machine: 10 * minuteMs, site: 2 * minuteMs };
const sharesFleetBudget = ["node-lost", "control-plane-lost", "repair"];
const budgetWindowsMs = { machine: [6 * hourMs, 24 * hourMs, 7 * 24 * hourMs], fleet: [24 * hourMs] };

/** The true state of everything about a machine that a recovery depends on, apart from the machine's own failure. */
function conditionsOf(box: FakeMachine): string {
  const { bmc, node, outlets, pods, sickness, system } = box;
  return JSON.stringify([
    [bmc.silent || isUnplugged(box), bmc.hung, bmc.looseLed, bmc.reads, bmc.activity.update, system.faults.silent, node.exists],
    outlets.map(({ deviceId, feeds, silent }) => [deviceId, feeds, silent]),
    [node.workMarks, node.conditions, Object.keys(node.labels).filter((label) => label.endsWith("/upgrading"))],
    sickness.all().map(({ kind }) => kind),
    pods.filter(({ irreplaceable }) => irreplaceable === "pet").length,
  ]);
}

/** Whether the machine would not pass its verification after a power cycle. Readiness cannot know that. */
export function failsAfterBoot({ host, name, sickness, system }: FakeMachine, { world }: Site): boolean {
  const failsCheck = [...(world.api.checks?.failing.keys() ?? [])].some((key) => key.endsWith(` ${name}`));
  const fallsSick = sickness.all().some(({ kind }) => kind === "waits-for-time" || kind === "new-address");
  return host.neverBoots || system.unbootable || system.faults.silent || failsCheck || fallsSick;
}

/** Whether its BMC or an outlet answers readings and would not switch. A recovery must outlast a refusal of up to a minute. */
export function cannotSwitch({ bmc, name, outlets }: FakeMachine, { observed }: Site): boolean {
  const staysBusy = (bmc.busyUntil ?? 0) - observed.now() > minuteMs;
  return staysBusy || bmc.looseLed || outlets.some(({ feeds, ignores, welded }) => feeds !== name || ignores > 0 || welded);
}

/** Whether a restart leaves one of the machine's budgets between these times. */
export function mayBudgetReturn(machine: string, from: number, to: number, { observed }: Site): boolean {
  const restarts = observed.sent.filter(({ verb }) => takesAway.has(verb) || verb === "service-restart");
  const isBetween = (freeAt: number) => freeAt >= from && freeAt <= to;
  return restarts.some((one) => budgetWindowsMs[one.machine === machine ? "machine" : "fleet"].some((ms) => isBetween(one.at + ms)));
}

/** Whether the fleet's budget had room at the prediction, and the restarts of other machines have used it up since. */
function wasBudgetTaken({ at, box, readiness }: Prediction, { observed }: Site): boolean {
  const isCounted = (one: Sent): boolean =>
    sharesFleetBudget.includes(one.function) && takesAway.has(one.verb) && observed.now() - one.at < 24 * hourMs;
  const restarts = observed.sent.filter(isCounted);
  if (readiness.state !== "recover" || restarts.some((one) => one.machine === box.name && one.at >= at)) return false;
  const isSpentBy = (sent: readonly Sent[]): boolean => new Set(sent.map(({ run }) => run)).size >= observed.fleetBudget;
  return isSpentBy(restarts) && !isSpentBy(restarts.filter((one) => one.at < at));
}

/** Watches the world and the people, to tell from ground truth alone whether something has intervened. */
export function createExcuses(scene: Scene) {
  const { observed, processes, world } = scene;
  const site = "";
  /** By machine, and for the site. */
  const conditions = new Map<string, { readonly are: string; readonly since: number }>();
  const requestedAt = new Map<string, number>();
  /** When each machine last had one of the two kinds of hidden fault. */
  const hiddenAt = { inBoot: new Map<string, number>(), inSwitch: new Map<string, number>() };
  const controlPlanes = world.machines().filter(({ facts }) => facts.role === "control-plane");

  const note = (key: string, are: string): void => {
    const before = conditions.get(key);
    if (before?.are !== are) conditions.set(key, { are, since: before ? observed.now() : Number.NEGATIVE_INFINITY });
  };
  const since = (times: ReadonlyMap<string, number>, key: string): number => times.get(key) ?? Number.NEGATIVE_INFINITY;
  const hasChanged = (key: string, from: number): boolean => (conditions.get(key)?.since ?? 0) >= from;
  /** The control planes share a quorum, so what happens to one concerns the others. */
  const concerned = (box: FakeMachine): string[] => (controlPlanes.includes(box) ? controlPlanes : [box]).map(({ name }) => name);

  const hasPersonIntervened = ({ at, box }: Prediction): boolean => {
    const names = concerned(box);
    const isRequested = [...observed.runs.values()].some((run) => names.includes(run.machine) && (run.ended ?? at) >= at && run.isOrdered);
    return isRequested || [site, ...names].some((key) => since(requestedAt, key) >= at) || hasChanged("stop", at);
  };
  const hasSecondFault = ({ at, box }: Prediction): boolean => {
    const isOther = (failure: { machine: string; at: number }): boolean =>
      failure.machine === box.name ? failure.at > at : failure.at >= at - unnoticedMs.site;
    // A site's function that was already working on the machine, and then fails, leaves it quarantined.
    const failsLater = (run: SeenRun): boolean =>
      run.isOfSite && run.machine === box.name && run.failed && run.acts.size > 0 && run.asked < at && (run.ended ?? 0) > at;
    return (
      observed.failures.some(isOther) ||
      observed.runs.values().some(failsLater) ||
      hasChanged(site, at - unnoticedMs.site) ||
      concerned(box).some((name) => hasChanged(name, at - unnoticedMs.machine))
    );
  };
  const hasHiddenFault = ({ at, box, offs, readiness }: Prediction): boolean => {
    // A fault in the next boot is no excuse for not trying.
    const hasFailedBoot = box.did.off > offs && since(hiddenAt.inBoot, box.name) >= at;
    return readiness.state === "recover" && (hasFailedBoot || since(hiddenAt.inSwitch, box.name) >= at);
  };
  const wasReadingMissed = ({ at, box, readiness }: Prediction): boolean => {
    if (readiness.state !== "ask" || readiness.code !== "bmc-unreachable") return false;
    const verbs = observed.sent.filter((one) => one.machine === box.name && one.at >= at).map(({ verb }) => verb);
    return hasChanged(`misses of ${box.name}`, at - unnoticedMs.machine) && verbs.includes("force-off") && !verbs.includes("mains-off");
  };
  const mayBlockEnd = ({ at, box, isInStorm, readiness }: Prediction): boolean => {
    if (readiness.code === "storm") return !isInStorm;
    if (readiness.code !== "budget") return readiness.class === "wait";
    // A run may reserve its budget some minutes before its request.
    return mayBudgetReturn(box.name, at, observed.now() + 15 * minuteMs, scene);
  };

  return {
    /** Called each minute, and before and after each happening. */
    look(): void {
      // A reload is no fault. Nor is an outage of the API that follows from the failure of control planes.
      const instances = processes.map(({ name, state }) => `${name} ${state}`);
      const isApiAway = !world.api.reachable && world.etcd.quorate();
      // A run freezes the site if a machine fails during another's power cut. A separate invariant checks that one really did.
      note(site, JSON.stringify([isApiAway, instances, observed.pool.wasOnBattery(0), observed.isFrozenByRun === true]));
      note("stop", String(observed.stopped));
      for (const box of world.machines()) {
        note(box.name, conditionsOf(box));
        note(`misses of ${box.name}`, String(scene.bmcs.missedBy(box.name)));
        if (failsAfterBoot(box, scene)) hiddenAt.inBoot.set(box.name, observed.now());
        if (cannotSwitch(box, scene)) hiddenAt.inSwitch.set(box.name, observed.now());
      }
    },
    heard(data: { readonly machine?: string; readonly name?: string; readonly run?: string }): void {
      const { machine, name, run = "" } = data;
      requestedAt.set(machine ?? name ?? observed.runs.get(run)?.machine ?? site, observed.now());
    },
    of(prediction: Prediction): Excuse | undefined {
      if (hasPersonIntervened(prediction)) return "person";
      if (hasSecondFault(prediction)) return "second-fault";
      if (hasHiddenFault(prediction)) return "hidden-fault";
      if (wasBudgetTaken(prediction, scene)) return "budget-taken";
      if (wasReadingMissed(prediction)) return "missed-reading";
      return mayBlockEnd(prediction) ? "short-block" : undefined;
    },
  };
}

/** The counts of all histories, added up. */
export function sumPredictions(histories: readonly PredictionCounts[]): PredictionCounts {
  const sum = (all: readonly Readonly<Record<string, number>>[]): Record<string, number> => {
    const totals: Record<string, number> = {};
    for (const [key, count] of all.flatMap((counts) => Object.entries(counts))) totals[key] = (totals[key] ?? 0) + count;
    return totals;
  };
  return {
    checked: sum(histories.map(({ checked }) => checked)),
    excused: sum(histories.map(({ excused }) => excused)),
    matchedAnyway: histories.reduce((total, { matchedAnyway }) => total + matchedAnyway, 0),
  };
}

export const totalOf = (counts: Readonly<Record<string, number>>): number => Object.values(counts).reduce((sum, count) => sum + count, 0);

/** A table of the predictions. It includes unused excuses, because those may no longer be needed. */
export function describePredictions({ checked, excused, matchedAnyway }: PredictionCounts): string[] {
  const row = (name: string, count = 0, note = ""): string => `  ${name.padEnd(22)}${String(count).padStart(8)}  ${note}`.trimEnd();
  return [
    `Predictions checked: ${totalOf(checked)}`,
    ...Object.entries(checked).map(([state, count]) => row(state, count)),
    `Predictions excused: ${totalOf(excused)}, of which ${matchedAnyway} matched anyway`,
    ...Object.entries(excuses).map(([name, why]) => row(name, excused[name as Excuse], why)),
  ];
}
