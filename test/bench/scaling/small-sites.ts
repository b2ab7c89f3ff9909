// Small traces for tests. Each shows one way in which scaling can go wrong.
import { day, machinesOfKind, type PodSpec, type Trace } from "./trace.ts";

const oneGpu = { cpu: 4000, mib: 16_384, gpus: 1, models: [] };

/** A Deployment with one replica and one GPU, which runs for a day. */
export const service = (workload: string, at: number, more: Partial<PodSpec> = {}): PodSpec => ({
  ...oneGpu,
  kind: "Deployment",
  workload,
  at,
  seconds: day,
  ...more,
});

export const job = (workload: string, at: number, seconds: number, more: Partial<PodSpec> = {}): PodSpec =>
  service(workload, at, { kind: "Job", seconds, ...more });

export const t4Machines = (count: number) => machinesOfKind(count, 104, 512, 2, "T4", 234);

/** Services that accept any GPU fill the only V100 machine, and then a Job needs a V100. */
export const rare: Trace = {
  machines: [...machinesOfKind(1, 32, 128, 4, "V100M16", 292), ...t4Machines(3)],
  pods: [
    service("llm", 7200, { models: ["V100M16"] }),
    ...[0, 1, 2].map((index) => service(`any${index}`, 7800 + 60 * index)),
    job("train", 9000, 1800, { models: ["V100M16"] }),
  ],
};

/** A service fills a small machine, and a short Job wakes a large one that has room for the service. */
export const uphill: Trace = {
  machines: [...machinesOfKind(1, 8, 32, 1, "V100M16", 148), ...machinesOfKind(1, 96, 768, 8, "V100M32", 516)],
  pods: [service("llm", 3600), job("train", 7500, 1800, { cpu: 16_000, mib: 65_536, gpus: 4 })],
};

/** Short Jobs that one machine could run, but that the scheduler spreads over four. */
export const stream: Trace = {
  machines: t4Machines(4),
  pods: Array.from({ length: 72 }, (_, index) => job(`j${index}`, 60 + 300 * index, 480)),
};
