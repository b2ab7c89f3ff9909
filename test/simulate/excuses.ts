import type { Readiness, ReadinessState } from "#adapters/operator/port.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { Scene } from "./scene.ts";

/** The readiness of a machine just before it failed. */
export interface Prediction {
  readonly at: number;
  readonly box: FakeMachine;
  /** How often it had been powered off by then. */
  readonly offs: number;
  readonly readiness: Readiness & { readonly state: Exclude<ReadinessState, "unknown"> };
}

/** Why the outcome of a failure need not match a prediction. */
const excuses = {
  "still-answers": "the machine is unhealthy and still answers, but readiness predicts a hang",
  "no-prediction": "no instance answered, or the readiness was unknown",
  person: "a person's request concerned the machine or the whole site",
  "second-fault": "another fault began or ended, too late for the prediction to know",
  "hidden-fault": "the machine had a fault that only a power cycle shows",
  "block-ended": "a block that ends by itself has ended",
} as const;

export type Excuse = keyof typeof excuses;

export interface PredictionCounts {
  /** By the predicted state. No excuse would have applied to these, whatever their outcome. */
  readonly checked: Partial<Record<ReadinessState, number>>;
  readonly excused: Partial<Record<Excuse, number>>;
  /** How many of the excused had the predicted outcome. */
  matchedAnyway: number;
}

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
/** How long Lightsout may need to notice a change of a machine, and of the cluster or its own instances. */
const unnoticedMs = { machine: 6 * minuteMs, site: 2 * minuteMs };
const budgetWindowsMs = [6 * hourMs, 24 * hourMs, 7 * 24 * hourMs];
const endByThemselves: readonly string[] = ["burst", "storm", "trial"];

/** The true state of everything about a machine that a recovery depends on, apart from the machine's own failure. */
function conditionsOf({ bmc, node, outlets, pods, sickness, system }: FakeMachine): string {
  return JSON.stringify([
    [bmc.silent, bmc.hung, bmc.looseLed, bmc.reads, bmc.activity.update, system.faults.silent, node.exists],
    outlets.map(({ deviceId, feeds, silent }) => [deviceId, feeds, silent]),
    [node.workMarks, node.conditions, Object.keys(node.labels).filter((label) => label.endsWith("/upgrading"))],
    sickness.all().map(({ kind }) => kind),
    pods.filter(({ irreplaceable }) => irreplaceable === "pet").length,
  ]);
}

/** Whether the machine has a fault that no reading shows while it serves. */
function hasHiddenFault({ bmc, host, name, outlets, sickness }: FakeMachine, now: number): boolean {
  const failsAtBoot = host.neverBoots || sickness.all().some(({ kind }) => kind === "waits-for-time" || kind === "new-address");
  // A recovery must outlast a shorter refusal.
  const staysBusy = (bmc.busyUntil ?? 0) - now > minuteMs;
  return failsAtBoot || staysBusy || bmc.looseLed || outlets.some(({ feeds, ignores, welded }) => feeds !== name || ignores > 0 || welded);
}

/** Watches the world and the people, to tell from ground truth alone whether something has intervened. */
export function createExcuses({ observed, processes, world }: Scene) {
  const site = "";
  /** By machine, and for the site. */
  const conditions = new Map<string, { readonly are: string; readonly since: number }>();
  const requestedAt = new Map<string, number>();
  const hiddenAt = new Map<string, number>();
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
    const isRequested = [...observed.runs.values()].some(
      (run) => names.includes(run.machine) && (run.ended ?? at) >= at && run.isOrdered,
    );
    return isRequested || [site, ...names].some((key) => since(requestedAt, key) >= at) || hasChanged("stop", at);
  };
  const hasSecondFault = ({ at, box }: Prediction): boolean => {
    const isOther = (failure: { machine: string; at: number }): boolean =>
      failure.machine === box.name ? failure.at > at : failure.at >= at - unnoticedMs.site;
    return (
      observed.failures.some(isOther) ||
      hasChanged(site, at - unnoticedMs.site) ||
      concerned(box).some((name) => hasChanged(name, at - unnoticedMs.machine))
    );
  };
  const hasBlockEnded = ({ at, readiness: { code = "" } }: Prediction): boolean => {
    // A run uses its budget some minutes before its request.
    const leavesWindow = (usedAt: number) => budgetWindowsMs.some((ms) => usedAt + ms >= at && usedAt + ms <= observed.now() + 15 * minuteMs);
    return endByThemselves.includes(code) || (code === "budget" && observed.sent.some((sent) => leavesWindow(sent.at)));
  };

  return {
    /** Called each minute, and before and after each happening. */
    look(): void {
      const instances = processes.map(({ state, worker }) => `${worker.runtime.worker()} ${state}`);
      note(site, JSON.stringify([world.api.reachable, instances]));
      note("stop", String(observed.stopped));
      for (const box of world.machines()) {
        note(box.name, conditionsOf(box));
        if (hasHiddenFault(box, observed.now())) hiddenAt.set(box.name, observed.now());
      }
    },
    heard(data: { readonly machine?: string; readonly name?: string; readonly run?: string }): void {
      const { machine, name, run = "" } = data;
      requestedAt.set(machine ?? name ?? observed.runs.get(run)?.machine ?? site, observed.now());
    },
    of(prediction: Prediction): Excuse | undefined {
      if (hasPersonIntervened(prediction)) return "person";
      if (hasSecondFault(prediction)) return "second-fault";
      if (prediction.readiness.state === "recover" && since(hiddenAt, prediction.box.name) >= prediction.at) return "hidden-fault";
      return hasBlockEnded(prediction) ? "block-ended" : undefined;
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
