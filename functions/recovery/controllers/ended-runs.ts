// What the journal of an ended run says about the marks that it has left on its machine.
import {
  type ActVerb,
  builtinTypeOf,
  type Duration,
  type Entry,
  type FunctionSpec,
  isEventOf,
  isRecovery,
  type LedgerEntry,
  lastAct,
  nodeReturnedLate,
  type Obligation,
  type Runs,
  type RuntimeContext,
  readJournal,
  wakeRequested,
} from "#events";
import type { TalosVerdict } from "../../shared/probes/talos-health.ts";
import {
  agentsIn,
  bootIdIn,
  clusterAnswersStep,
  devicesStep,
  noPodsStep,
  quarantineStep,
  readySteps,
  systemIn,
  talosFaultSuffix,
} from "../../shared/rules/journals.ts";
import type { NotedBefore } from "../probes/late-return.ts";

/** A run that has left a mark or a quarantine. */
export interface EndedRun {
  readonly run: string;
  readonly function: string;
  readonly noted: NotedBefore & { readonly daemonSets: string[]; readonly awakeFor?: Duration };
  readonly isRecovery: boolean;
  /** Its function only stops, starts or restarts machines. */
  readonly onlySwitches: boolean;
  /** The run did more than cordon the machine. */
  readonly hasSwitched: boolean;
  /** What the run gave up waiting for: the boot, a Ready Node with its GPUs, a running Talos, or the DaemonSets. */
  readonly timedOutAt: "boot" | "gpus" | "talos" | "pods" | undefined;
  readonly hasFailedCheck: boolean;
  /** The reason to show for the quarantine that the run has left. */
  readonly reason: string;
  readonly endedAt: number;
}

/** The run that has set a mark which is still on the machine. */
export function setBy({ left }: LedgerEntry, kind: Obligation["kind"]): string | undefined {
  const mark = left?.obligations.find((one) => one.kind === kind);
  return mark && (mark.run ?? left?.run);
}

const restartVerbs: readonly ActVerb[] = [
  ...(["power-on", "power-off", "force-off", "mains-off", "mains-on", "reset", "os-reboot", "os-shutdown"] as const),
  ...(["cordon", "taint-out-of-service", "boot-once", "reset-controller", "service-restart", "approve-serving"] as const),
];

/**
 * Whether a function only stops, starts or restarts machines. A function that may change the system, keeps GPU pods off for a repair, or
 * only cordons for a check needs its own verification, which `late-return` cannot replace.
 */
const onlySwitches = ({ acts }: FunctionSpec): boolean =>
  acts.every((verb) => restartVerbs.includes(verb)) && acts.some((verb) => verb !== "cordon");

const bootWaits: readonly string[] = [...Object.values(readySteps), devicesStep, clusterAnswersStep];

/**
 * What the run timed out waiting for. Some timeouts have no outcome code, and others share `check-failed` with checks that have really
 * failed, so the last steps in the journal decide.
 */
function timeoutOf(entries: readonly Entry[], { code, status }: Extract<Entry, { is: "finished" }>): EndedRun["timedOutAt"] {
  if (code === "not-booted") return "boot";
  const last = entries.findLast((entry) => entry.is === "done" && !entry.step.endsWith(quarantineStep));
  if (status !== "failed" || last?.is !== "done") return undefined;
  if (last.step.endsWith(noPodsStep) && last.result) return "pods";
  if (last.step.endsWith(talosFaultSuffix) && (last.result as TalosVerdict | undefined)?.isBack === false) return "talos";
  const isBootWait = (entry: Entry): boolean => entry.is === "done" && bootWaits.some((name) => entry.step.endsWith(name));
  const wait = entries.findLast((entry) => entry.is === "intent" || isBootWait(entry));
  if (code !== undefined || wait?.is !== "done" || !wait.timedOut) return undefined;
  return wait.step.endsWith(devicesStep) ? "gpus" : "boot";
}

/**
 * Reads a run from its journal: `"open"` if it has not finished, `undefined` if it is no longer stored. A `late-return` run is returned as
 * the run that it tried to finish, but with its own id and ending.
 */
export async function readEndedRun(
  machine: string,
  id: string,
  runs: Runs,
  runtime: Pick<RuntimeContext, "specs" | "store">,
): Promise<EndedRun | "open" | undefined> {
  const run = await runs.get(id, machine);
  if (!run) return undefined;
  const { entries } = await readJournal(runtime.store, run.subject);
  const started = entries[0];
  const end = entries.at(-1);
  if (end?.is !== "finished") return "open";
  const ending = {
    run: run.run,
    timedOutAt: timeoutOf(entries, end),
    hasFailedCheck: end.code === "check-failed",
    reason: `${run.function} ended with status ${end.status}: ${end.reason}`,
    endedAt: end.at,
  };
  if (started?.is === "started" && isEventOf(nodeReturnedLate, started.event)) {
    const original = await readEndedRun(machine, nodeReturnedLate.schema.parse(started.event.data).recovery, runs, runtime);
    return typeof original === "object" ? { ...original, ...ending } : original;
  }
  const type = builtinTypeOf(run.event);
  const spec = runtime.specs.find((one) => one.id === run.function);
  const isWake = started?.is === "started" && isEventOf(wakeRequested, started.event);
  const awakeFor = isWake ? wakeRequested.schema.parse(started.event.data).for : undefined;
  return {
    ...ending,
    function: run.function,
    noted: {
      machine,
      bootBefore: bootIdIn(entries),
      systemBefore: systemIn(entries),
      daemonSets: Object.keys(agentsIn(entries)),
      ...(awakeFor && { awakeFor }),
    },
    isRecovery: isRecovery(type),
    onlySwitches: isRecovery(type) || (spec !== undefined && onlySwitches(spec)),
    hasSwitched: lastAct(entries, (verb) => verb !== "cordon") !== undefined,
  };
}
