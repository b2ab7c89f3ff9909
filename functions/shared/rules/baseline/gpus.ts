// GPUs are an item like any other, except that operators change their number on purpose, with labels or time-slicing.
import { isGpuResource, type NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { present } from "#events";
import type { Baseline, Item, Reading } from "./baseline.ts";

/** The count that releases up to 0.4.0 kept in a machine's health record. */
export interface StoredGpuCount {
  readonly had: number;
  readonly setup: string;
  readonly changedAt?: number;
}

const setupLabels = ["nvidia.com/mig.config", "nvidia.com/device-plugin.config", "nvidia.com/gpu.workload.config"];
/** After a change of its setup, a Node may show the old number of GPUs for this long. */
const setupMs = 15 * 60_000;

/** The settings that decide how many GPUs a Node counts. When they change, the earlier count no longer applies. */
export const gpuSetup = (machine: Machine, node: NodeView): string => [machine.gpus, ...setupLabels.map((key) => node.labels[key])].join();

export const gpuItem = (amount: number): Item => ({ kind: "gpus", id: "gpus", name: "gpus", amount });

export const isGpuItem = ({ id, kind }: Item): boolean => kind === "gpus" || (kind === "resources" && isGpuResource(id));

/** The baseline of a machine that has no record yet. */
export function firstBaseline(machine: string, stored: StoredGpuCount | undefined): Baseline {
  if (!stored) return { machine, items: [] };
  const { changedAt, had, setup } = stored;
  return { machine, items: had > 0 ? [gpuItem(had)] : [], gpuSetup: { is: setup, ...present({ changedAt }) } };
}

export const withoutGpus = ({ cards: _, ...baseline }: Baseline): Baseline => ({
  ...baseline,
  items: baseline.items.filter((item) => !isGpuItem(item)),
});

const countOf = ({ items }: Pick<Baseline, "items">): number => items.find(({ kind }) => kind === "gpus")?.amount ?? 0;

/** Whether the physical cards must be counted. Counting takes a request to Talos, so it is skipped while nothing has changed. */
export const areCardsInDoubt = (baseline: Baseline, { gpus }: NodeView): boolean =>
  gpus.capacity > 0 && (baseline.cards?.missing !== 0 || gpus.allocatable !== countOf(baseline));

/** Whether the same cards count as fewer GPUs, as when time-slicing is reduced. */
function isResliced(baseline: Baseline, reading: Reading): boolean {
  const most = baseline.cards?.most ?? 0;
  return most > 0 && reading.cards?.areAllOffered === true && reading.cards.present >= most && countOf(reading) < countOf(baseline);
}

function withCards(baseline: Baseline, { cards }: Reading): Baseline {
  if (!cards) return baseline;
  // Only NVIDIA cards are counted. If none is found, the declared GPUs may be of another make, so they do not count as missing.
  const most = Math.max(baseline.cards?.most ?? 0, cards.present, cards.present > 0 ? cards.declared : 0);
  return { ...baseline, cards: { most, missing: most - cards.present } };
}

/** Forgets the GPUs if an operator has changed how they are offered. */
export function withGpuSetup(baseline: Baseline, reading: Reading, now: number): Baseline {
  const { gpuSetup: setup, hasMovedToDra } = reading;
  if (!baseline.gpuSetup) return withCards({ ...baseline, gpuSetup: { is: setup } }, reading);
  const isSame = baseline.gpuSetup.is === setup && !hasMovedToDra && !isResliced(baseline, reading);
  // If the number of GPUs dropped before the cards were ever counted, a card may already be missing, so do not record this count.
  const isComparable = baseline.cards !== undefined || countOf(reading) >= countOf(baseline);
  if (isSame) return isComparable ? withCards(baseline, reading) : baseline;
  return { ...withoutGpus(baseline), gpuSetup: { is: setup, changedAt: now } };
}

export const areGpusSettled = ({ gpuSetup: setup }: Baseline, now: number): boolean =>
  setup?.changedAt === undefined || now - setup.changedAt >= setupMs;

/** The most GPUs that the Node has offered with its present setup. */
export function learnedGpus(baseline: Baseline, machine: Machine, node: NodeView): number {
  const count = countOf(baseline);
  return count > 0 && baseline.gpuSetup?.is === gpuSetup(machine, node) ? count : 0;
}
