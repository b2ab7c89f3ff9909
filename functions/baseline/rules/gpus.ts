// GPUs are an item like any other, except that operators change their number on purpose, with labels.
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

export const withoutGpus = (baseline: Baseline): Baseline => ({ ...baseline, items: baseline.items.filter((item) => !isGpuItem(item)) });

/** Forgets the GPUs if an operator has changed how they are offered. */
export function withGpuSetup(baseline: Baseline, { gpuSetup: is, hasMovedToDra }: Reading, now: number): Baseline {
  if (!baseline.gpuSetup) return { ...baseline, gpuSetup: { is } };
  return baseline.gpuSetup.is === is && !hasMovedToDra ? baseline : { ...withoutGpus(baseline), gpuSetup: { is, changedAt: now } };
}

export const areGpusSettled = ({ gpuSetup: setup }: Baseline, now: number): boolean =>
  setup?.changedAt === undefined || now - setup.changedAt >= setupMs;

/** The most GPUs that the Node has offered with its present setup. */
export function learnedGpus({ gpuSetup: setup, items }: Baseline, machine: Machine, node: NodeView): number {
  const count = items.find(({ kind }) => kind === "gpus")?.amount ?? 0;
  return count > 0 && setup?.is === gpuSetup(machine, node) ? count : 0;
}
