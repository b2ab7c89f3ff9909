import type { OutForRepair } from "#adapters/operator/port.ts";
import {
  cached,
  createPause,
  ignoreDeviceFailure,
  manualFenceOf,
  minuteMs,
  type RepairWork,
  type RuntimeContext,
  timeoutOn,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { byMachine } from "../../shared/fleet/nodes-seen.ts";
import { readFacts } from "../../shared/fleet/read-facts.ts";
import { type MachineFacts, shouldServe } from "../../shared/fleet/status.ts";
import { cordonExplainsMs, isMerelyCordoned, outForRepairOf } from "../../shared/rules/out-for-repair.ts";
import { findStuckPods } from "../rules/stuck-pods.ts";

/** The time that one update of the attention list may spend on asking the cluster. */
const askMs = 5000;
/** How long an answer is used. Pods leave a machine that is down, but hardly any arrive. */
const keptMs = { empty: 10 * minuteMs, occupied: minuteMs / 2 };

const isUp = ({ incident, node }: MachineFacts): boolean => node?.ready === "true" && !incident;

const bootMs = 15 * minuteMs;

function isBooting(facts: MachineFacts): boolean {
  const { gpus, now, power } = facts;
  // The GPUs may be read before the BMC is.
  const starts = [gpus?.boot?.at, power?.state === "on" ? Date.parse(power.since ?? "") : undefined];
  return !isUp(facts) && starts.some((at) => at !== undefined && Math.abs(now - at) < bootMs);
}

function isOverdue(facts: MachineFacts, out: OutForRepair): boolean {
  const { health, incident, node, now } = facts;
  if (!isMerelyCordoned(out) || !shouldServe(facts) || isUp(facts)) return false;
  const since = incident?.openedAt ?? health?.trouble?.downSince ?? Date.parse(node?.readySince ?? "");
  return now - since >= cordonExplainsMs;
}

/** Whether an operator is in the middle of a manual fence, or Lightsout itself has cut a machine that should serve. */
function isBeingFenced(facts: MachineFacts): boolean {
  const stage = manualFenceOf(facts.incident)?.stage ?? "check";
  return stage !== "check" || (facts.run?.switched?.to === "off" && shouldServe(facts));
}

/**
 * Returns a function that finds the machines that are out for repair, and decides for each whether work on it may pass without an alert. A
 * machine whose pods or storage could never be read alerts as usual.
 */
export function findRepairWork(
  sources: { readonly runtime: RuntimeContext; readonly ports: Ports },
  isCovered: ((machine: string) => Promise<boolean>) | undefined,
): () => Promise<ReadonlyMap<string, RepairWork>> {
  const { cluster, inventory, storage } = sources.ports;
  const { clock } = sources.runtime;
  const answers = new Map<string, { readonly until: number; readonly isEmpty: boolean }>();
  let before: ReadonlyMap<string, RepairWork> = new Map();
  let storageNodes: ReadonlyMap<string, string> | undefined;
  const refreshStorage = cached(
    clock,
    async () => {
      storageNodes = (await storage.nodes(timeoutOn(clock, askMs)).catch(ignoreDeviceFailure)) ?? storageNodes;
    },
    2 * minuteMs,
  );

  /** The last answer stays in use while the API is down, so that its outage does not alert people of every repair. */
  async function isEmpty({ entry, hold, incident, machine: { name } }: MachineFacts, deadline: number): Promise<boolean> {
    const last = answers.get(name);
    const mayAsk = cluster.seen()?.reachable && clock.mono() < deadline && (!last || clock.mono() >= last.until);
    const pods = mayAsk ? await cluster.podsWithOwners(name, timeoutOn(clock, askMs)).catch(ignoreDeviceFailure) : undefined;
    if (!pods) return last?.isEmpty === true;
    // A held machine may still serve. If it crashes, Kubernetes evicts its pods, and they stay terminating.
    const hasLostPods = incident?.announced !== true && pods.some(({ deleting }) => deleting);
    // Pods that have left may have nowhere else to run. After planned work or a quarantine, people know that already.
    const isKnown = (hold !== undefined && !hasLostPods) || entry.quarantine !== undefined || entry.want === "off";
    const empty = findStuckPods(pods).length === 0 && (isKnown || (await isCovered?.(name)) === true);
    answers.set(name, { isEmpty: empty, until: clock.mono() + (empty ? keptMs.empty : keptMs.occupied) });
    return empty;
  }

  async function isPlainWorker({ machine }: MachineFacts): Promise<boolean> {
    if (machine.role !== "worker") return false;
    if (cluster.seen()?.reachable) await refreshStorage();
    return storageNodes?.has(machine.node) === false;
  }

  async function isQuiet(facts: MachineFacts, deadline: number): Promise<boolean> {
    const { hold, incident, machine, power } = facts;
    if (isBeingFenced(facts)) return false;
    if (cluster.absent) return machine.role === "worker" || !shouldServe(facts);
    if (isUp(facts) && power?.state !== "off" && (hold || !power?.silent)) {
      answers.delete(machine.name);
      return machine.role === "worker";
    }
    const isAnnounced = !shouldServe(facts) || (hold !== undefined && incident?.announced === true);
    return (isAnnounced || (await isPlainWorker(facts))) && (await isEmpty(facts, deadline));
  }

  return async () => {
    const factsOf = await readFacts(sources, { nodes: byMachine(cluster.seen()?.nodes ?? []) });
    const deadline = clock.mono() + askMs;
    const pause = createPause(clock);
    const found = new Map<string, RepairWork>();
    for (const [index, machine] of inventory.machines().entries()) {
      if (index % 256 === 255) await pause();
      const facts = factsOf(machine);
      const out = outForRepairOf(facts);
      // A repair can end before its last boot does: a new GPU is noticed early, and people release a machine when they have started it.
      const isReturning = !out && before.get(machine.name)?.isQuiet && isBooting(facts);
      if (isReturning) found.set(machine.name, { isQuiet: await isQuiet(facts, deadline) });
      if (!out) continue;
      const isCordoned = facts.node?.unschedulable === true;
      found.set(machine.name, { isQuiet: await isQuiet(facts, deadline), isOverdue: isOverdue(facts, out), isCordoned });
    }
    for (const machine of answers.keys()) if (!found.has(machine)) answers.delete(machine);
    before = found;
    return found;
  };
}
