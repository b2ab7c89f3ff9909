import { hasEnded, type OwnedPod } from "#adapters/cluster/port.ts";
import type { DownCard, Tile } from "#adapters/operator/port.ts";
import { type AttentionEntry, cached, ignoreDeviceFailure, kindOfEntry, manualFenceOf, memoize, timeoutOn, withinOr } from "#events";
import type { MachineFacts } from "../../shared/fleet/status.ts";
import type { FleetSources } from "../fleet-view.ts";
import { silenceOf } from "../silence.ts";
import { timeOf } from "./tiles.ts";

/** Each card costs requests for its pods, and more cards would hide the problem that explains a mass failure. */
const maxCards = 3;
const maxPodNames = 3;
const podsEveryMs = 10_000;
/** A slow cluster must not delay the board. The card then keeps the previous list. */
const podsWithinMs = 200;

/** Marks the machines that are lost, or are not Ready and reported as down. A hold says that an operator has taken over. */
export function markDown(tiles: readonly Tile[], attention: readonly AttentionEntry[]): Tile[] {
  const reported = new Set(attention.flatMap(({ down, machines }) => (down ? machines : [])));
  const isDown = ({ id, lamps: [, , ready], lost, state }: Tile): boolean =>
    state !== "held" && (lost === true || (ready === "bad" && reported.has(id)));
  return tiles.map((tile) => (isDown(tile) ? { ...tile, down: true } : tile));
}

/** The machines that get a card: first those with an urgent problem of their own, and last those that a run is bringing back. */
export function firstDown(tiles: readonly Tile[], attention: readonly AttentionEntry[]): Tile[] {
  const urgent = new Set(attention.flatMap(({ machines, severity }) => (severity === "urgent" && machines.length === 1 ? machines : [])));
  const rank = ({ id, state }: Tile): number => (urgent.has(id) ? 0 : state === "work" ? 2 : 1);
  return tiles
    .filter(({ down }) => down)
    .sort((a, b) => rank(a) - rank(b))
    .slice(0, maxCards);
}

export type ReadDownCard = (facts: MachineFacts, attention: readonly AttentionEntry[]) => Promise<DownCard>;

/** Returns a function that reads the card of a machine that is down. It asks the cluster for pods, but never the machine or its BMC. */
export function createDownCards(sources: FleetSources): ReadDownCard {
  const podReaderOf = memoize((machine) => createPodReader(machine, sources), 100);
  return async (facts, attention) => {
    const { incident, machine, node, run } = facts;
    const { name } = machine;
    const own = attention.filter((entry) => entry.machines.length === 1 && entry.machines[0] === name && kindOfEntry(entry) !== "question");
    const problem = own.find(({ down }) => down);
    return {
      machine: name,
      since: incident?.openedAt ?? timeOf(node?.readySince),
      pods: facts.cluster === "answers" ? await podReaderOf(name)() : undefined,
      problem: problem?.id,
      graceEndsAt: timeOf((await silenceOf(facts, sources))?.until),
      poweredOnAt: run?.switched?.to === "on" ? timeOf(run.switched.at) : undefined,
      manualFence: manualFenceOf(incident)?.stage,
      advice: problem?.advice ?? [],
    };
  };
}

function createPodReader(machine: string, { ports, runtime: { clock } }: FleetSources): () => Promise<DownCard["pods"]> {
  let last: DownCard["pods"];
  const list = async (): Promise<void> => {
    const pods = await ports.cluster.podsWithOwners(machine, timeoutOn(clock, podsEveryMs)).catch(ignoreDeviceFailure);
    last = pods && stuckPods(pods);
  };
  const refresh = cached(clock, () => withinOr(clock, podsWithinMs, list(), undefined), podsEveryMs);
  return async () => {
    await refresh();
    return last;
  };
}

/** An evicted pod stays Terminating until the fence, but a stateless replica is replaced at once. */
const isReplaced = ({ controller, deleting, hasStorage }: OwnedPod): boolean =>
  deleting === true && controller === "replicas" && !hasStorage;

/** Pods with storage come first, because only a fence frees them. */
function stuckPods(pods: readonly OwnedPod[]): DownCard["pods"] {
  const names = pods
    .filter((pod) => !pod.daemonSet && !pod.mirror && !hasEnded(pod) && !isReplaced(pod))
    .sort((a, b) => Number(b.hasStorage) - Number(a.hasStorage))
    .map(({ name, namespace }) => `${namespace}/${name}`);
  return { names: names.slice(0, maxPodNames), total: names.length };
}
