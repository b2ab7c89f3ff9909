import type { FakeMachine, FakeWorld } from "#functions/testing/mod.ts";
import type { FakeWorkload } from "#functions/testing/workloads.ts";
import type { Repairs } from "./sickness.ts";

/** How the pool `gpu` of a site scales. */
export interface Capacity {
  readonly min: number;
  readonly drain?: boolean;
  readonly consolidate?: boolean;
  readonly node?: "keep";
  /** A UPS feeds the site. It shuts down the pool `gpu` after 2 minutes on battery, and the other workers after 10. */
  readonly ups?: boolean;
}

/** The machines of the pool. Three boots of the last one take longer than the pool's idle time. */
export const gpuMachines = [
  { name: "gpu-1", gpus: 1, watts: 500, bootMs: 30_000 },
  { name: "gpu-2", gpus: 1, watts: 500, bootMs: 60_000 },
  { name: "gpu-3", gpus: 2, watts: 800, bootMs: 60_000 },
  { name: "gpu-4", gpus: 4, watts: 1400, bootMs: 120_000 },
  { name: "gpu-5", gpus: 4, watts: 1400, bootMs: 300_000 },
] as const;

/** Workloads select this label. Only the Nodes have it, so it is lost unless a wake restores it. */
export const gpuLabel = { accelerator: "gpu" };

export const poolIn = (world: FakeWorld): readonly FakeMachine[] => world.machines().filter(({ facts }) => facts.pool === "gpu");

/** Whether a pod of the workload fits on the machine when that is empty. */
export const fitsOn = ({ gpus = 1, nodeSelector }: Partial<FakeWorkload>, { facts, name }: FakeMachine): boolean =>
  gpus <= facts.gpus && (nodeSelector?.["kubernetes.io/hostname"] ?? name) === name;

export const takesPods = ({ isReady, node }: FakeMachine): boolean => isReady() && node.exists && !node.unschedulable;

/** The limit of watts for a site with so many other machines. It is too low for the whole pool. */
export const limitOf = (others: number): number => others * 420 + 3300;
export const limitIn = (world: FakeWorld): number => limitOf(world.machines().length - gpuMachines.length);

/** The pool's minimum, so many milliseconds into a history. Histories begin at midnight. */
export function minimumAt({ min }: Capacity, ms: number): number {
  const hour = (ms / 3_600_000) % 24;
  return hour >= 8 && hour < 12 ? 2 : min;
}

/** A machine that has slept this long is woken. */
export const airingDays = 2;

const ups = "ups: { main: { server: 10.0.10.250, off: [{ pools: [gpu], after: 2m }, { pools: [general], after: 10m }] } }";

const repairYaml = (level: string | undefined): string => (level === undefined ? "" : `repair: ${level}`);

/** The pools of a site in which none scales. */
export const plainPoolsYaml = ({ control, general }: Repairs): string =>
  `pools: { control: { ${repairYaml(control)} }, general: { ${repairYaml(general)} } }\n`;

/** What the pool adds to lightsout.yaml, apart from its machines. */
export const poolYaml = (
  { consolidate = false, drain = false, min, node, ups: hasUps }: Capacity,
  others: number,
  repair?: Repairs,
): string => `
timezone: UTC
watts: { limit: ${limitOf(others)} }
defaults: { watts: 420 }
${hasUps ? ups : ""}
pools:
  control: { ${repairYaml(repair?.control)} }
  general: { ${repairYaml(repair?.general)} }
  gpu:
    ${repairYaml(repair?.gpu)}
    scale: { min: ${min}, consolidate: ${consolidate}, drain: ${drain}, node: ${node ?? "delete"}, airing: ${airingDays}d, schedule: [{ at: "0 8 * * *", for: 4h, min: 2 }] }
`;

/** Gives the machines of the pool their boot times, their draw and their label. */
export function preparePool(world: FakeWorld): void {
  for (const { bootMs, name, watts } of gpuMachines) {
    const { host, node } = world.machine(name);
    Object.assign(host, { bootMs, watts: { standby: 6, idle: watts / 4, busy: watts } });
    Object.assign(node.labels, gpuLabel);
  }
}
