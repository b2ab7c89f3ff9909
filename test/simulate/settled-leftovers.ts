// What may not remain in a settled site: verdicts that nobody has checked again.
import type { SiteStatus } from "#adapters/operator/port.ts";
import { createLedger, createRuns, createSettings, isRecovery, isRepair, type LedgerEntry, outcomeOfRun, type RunSummary } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { isMeantToServe } from "./causes.ts";
import { serves } from "./predictions.ts";
import type { Scene } from "./scene.ts";

export const nothingOutlastsItsReason = "in a settled site, no question or problem remains whose reason has ended";
export const healthyMachinesServe = "in a settled site, every healthy machine is in service, unless someone chose otherwise";

export const isHealthy = (box: FakeMachine): boolean =>
  box.isReady() && box.reports() && box.node.exists && box.sickness.all().length === 0 && box.gpus.failed() === 0;

/** The kinds of problems that say that their machines are down, or out of service. */
const saysDown: readonly string[] = ["lost", "off", "cut", "left-off", "control-plane", "node", "before", "down", "late-lease", "stranded"];
const saysMarked: readonly string[] = ["cordon", "taint", "running", "foreign-cordon"];

/** Describes a question or a problem that the true state of its machines contradicts. */
export async function findOutlasted({ problems }: SiteStatus, scene: Scene): Promise<string | undefined> {
  const { observed, world } = scene;
  const boxes = new Map(world.machines().map((box) => [box.name, box]));
  const isWell = (name: string): boolean => {
    const box = boxes.get(name);
    return box !== undefined && isHealthy(box);
  };
  const isUnmarked = (name: string): boolean => {
    const { taintedAt, unschedulable } = boxes.get(name)?.node ?? {};
    return isWell(name) && !unschedulable && taintedAt === undefined;
  };
  for (const { event, function: name, key, reason, run, status } of await scene.unfinished()) {
    const isAboutFault = (isRecovery(event.type) || isRepair(event.type)) && !observed.runs.get(run)?.isOrdered;
    const isAsking = status === "asking" && (isAboutFault ? isWell(key) : name === "quorum-lost");
    if (isAsking) return `${name} of ${key} still asks, although the fault is over: ${reason}`;
  }
  for (const { id, kind = "", machines, severity, what, why = "" } of problems) {
    if (severity === "news" || machines.length === 0) continue;
    const callsSilent = /\b(machine|it) is not responding/.test(`${what} ${why}`);
    const isOver =
      saysDown.includes(kind) || callsSilent ? machines.every(isWell) : saysMarked.includes(kind) && machines.every(isUnmarked);
    if (isOver) return `${id} stays on the list, although its machines are healthy: ${what}`;
  }
  return undefined;
}

/** After these functions, a machine returns only with their own proof, or on an operator's word. */
const changesMachine = /upgrade|install|rebuild|remove|config-apply|firmware|gpu-repair|^check$/;
const gaveUpWaiting = /in time|not come back|has not responded since|cannot run pods/;

/**
 * Whether the run has left its machine to an operator: someone or a guard stopped it, it changed the machine, or it failed for another
 * reason than a timeout.
 */
function needsOperator(run: RunSummary): boolean {
  const isTimeout = outcomeOfRun(run)?.status === "failed" && gaveUpWaiting.test(run.reason);
  return changesMachine.test(run.function) || !isTimeout;
}

/** Whether only an operator can return the machine. Runs that have only inherited its marks do not count. */
async function waitsForOperator({ left, machine, oldEtcd, quarantine }: LedgerEntry, { store }: Scene): Promise<boolean> {
  if (oldEtcd || quarantine?.after === "guard" || (await createSettings(store).trust("machine", machine)) === "observe") return true;
  const runs = await createRuns(store).since(0, machine);
  const cause = runs.find(({ run }) => run === (quarantine ?? left)?.run);
  if (!cause) return false;
  const cordoning = runs.find(({ run }) => run === left?.obligations.find(({ kind }) => kind === "cordon")?.run);
  // A start is meant to remove the cordon of a power-off or a sleep. A recovery keeps it.
  const keepsCordon = cordoning && (isRecovery(cause.event.type) || outcomeOfRun(cordoning)?.status !== "ok") && needsOperator(cordoning);
  const isStopped = (run: RunSummary): boolean => {
    const { code, status = "" } = outcomeOfRun(run) ?? {};
    return run.function === "late-return" ? ["cancelled", "denied"].includes(status) : code === "check-failed";
  };
  return needsOperator(cause) || keepsCordon || runs.some((run) => run.startedAt > cause.startedAt && isStopped(run));
}

/** Describes a healthy machine that is cordoned, tainted or quarantined, although nobody chose that and no run works on it. */
export async function findOutOfService(scene: Scene): Promise<string | undefined> {
  const { observed, store, world } = scene;
  if ((observed.frozen ?? observed.stopped) !== undefined) return undefined;
  const busy = new Set((await scene.unfinished()).map(({ key }) => key));
  for (const box of world.machines().filter((one) => isHealthy(one) && isMeantToServe(one, scene) && !busy.has(one.name))) {
    const entry = await createLedger(store).of(box.name);
    const { quarantine } = entry;
    if ((serves(box, scene) && !quarantine) || (await waitsForOperator(entry, scene))) continue;
    return `${box.name} is healthy, but ${quarantine ? `quarantined: ${quarantine.reason}` : "cordoned or tainted"}`;
  }
  return undefined;
}
