import type { DownCard, Tile } from "#adapters/operator/port.ts";
import { type AttentionEntry, cached, ignoreDeviceFailure, manualFenceOf, memoize, timeoutOn, withinOr } from "#events";
import { findStuckPods } from "../../recovery/rules/stuck-pods.ts";
import type { MachineFacts } from "../../shared/fleet/status.ts";
import { readAdvice } from "../advice.ts";
import type { FleetSources } from "../fleet-view.ts";
import { downSince, silenceOf } from "../silence.ts";
import { timeOf } from "./tiles.ts";

/** Each card costs requests for its pods, and more cards would hide the problem that explains a mass failure. */
const maxCards = 3;
const maxPodNames = 3;
const podsEveryMs = 10_000;
/** A slow cluster must not delay the board. The card then keeps the previous list. */
const podsWithinMs = 200;

/** Marks the machines that are lost, or are not Ready and reported as down. A hold or repair work explains an outage. */
export function markDown(tiles: readonly Tile[], attention: readonly AttentionEntry[]): Tile[] {
  const reported = new Set(attention.flatMap(({ down, machines }) => (down ? machines : [])));
  const alerting = new Set(attention.flatMap(({ down, machines, severity }) => (down && severity !== "news" ? machines : [])));
  const isExplained = ({ id, outForRepair, state }: Tile): boolean =>
    state === "held" || (outForRepair !== undefined && reported.has(id) && !alerting.has(id));
  const isDown = ({ id, lamps: [, , ready], lost }: Tile): boolean => lost === true || (ready === "bad" && reported.has(id));
  return tiles.map((tile) => (isDown(tile) && !isExplained(tile) ? { ...tile, down: true } : tile));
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

export type ReadDownCards = (machines: readonly MachineFacts[], attention: readonly AttentionEntry[]) => Promise<DownCard[]>;

/** Returns a function that reads the cards of machines that are down. It asks the cluster for pods, but never a machine or its BMC. */
export function createDownCards(sources: FleetSources): ReadDownCards {
  const podReaderOf = memoize((machine) => createPodReader(machine, sources), 100);
  const readPods = async ({ cluster, incident, machine }: MachineFacts): Promise<DownCard["pods"]> => {
    const fence = manualFenceOf(incident);
    // A request to unplug names the same pods here as in its notification.
    if (fence?.stage === "unplug") return shortList(fence.pods);
    return cluster === "answers" ? podReaderOf(machine.name)() : undefined;
  };
  return async (machines, attention) => {
    const advice = await readAdvice(sources, machines, attention);
    const readCard = async (facts: MachineFacts): Promise<DownCard> => {
      const { incident, machine, node, run } = facts;
      return {
        machine: machine.name,
        since: incident ? downSince(incident) : timeOf(node?.readySince),
        pods: await readPods(facts),
        problem: attention.find((entry) => isOutageOf(machine.name, entry))?.id,
        graceEndsAt: timeOf((await silenceOf(facts, sources))?.until),
        poweredOnAt: run?.switched?.to === "on" ? timeOf(run.switched.at) : undefined,
        manualFence: manualFenceOf(incident)?.stage,
        advice: advice.get(machine.name) ?? [],
      };
    };
    return Promise.all(machines.map(readCard));
  };
}

const isOutageOf = (machine: string, { down, kind, machines }: AttentionEntry): boolean =>
  machines.length === 1 && machines[0] === machine && kind !== "question" && (down === true || kind === "down");

const shortList = (names: readonly string[]): DownCard["pods"] => ({ names: names.slice(0, maxPodNames), total: names.length });

function createPodReader(machine: string, { ports, runtime: { clock } }: FleetSources): () => Promise<DownCard["pods"]> {
  let last: DownCard["pods"];
  const list = async (): Promise<void> => {
    const pods = await ports.cluster.podsWithOwners(machine, timeoutOn(clock, podsEveryMs)).catch(ignoreDeviceFailure);
    last = pods && shortList(findStuckPods(pods).map(({ name }) => name));
  };
  const refresh = cached(clock, () => withinOr(clock, podsWithinMs, list(), undefined), podsEveryMs);
  return async () => {
    await refresh();
    return last;
  };
}
