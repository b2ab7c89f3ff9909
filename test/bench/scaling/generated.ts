// Seeded workloads, for a benchmark that needs no trace. Their sizes and rates are invented.
import { createDice } from "#test/fuzz/mutate.ts";
import { day, hour, type MachineSpec, machinesOfKind, type PodSpec, type Trace } from "./trace.ts";

const closet = [
  ...machinesOfKind(1, 104, 512, 2, "T4", 234),
  ...machinesOfKind(1, 16, 120, 2, "P100", 176),
  ...machinesOfKind(1, 32, 128, 4, "V100M16", 292),
  ...machinesOfKind(1, 8, 32, 1, "V100M16", 148),
];
const lab = [
  ...machinesOfKind(4, 96, 768, 8, "V100M32", 516),
  ...machinesOfKind(6, 32, 128, 4, "V100M16", 292),
  ...machinesOfKind(14, 104, 512, 2, "T4", 234),
  ...machinesOfKind(8, 16, 120, 2, "P100", 176),
  ...machinesOfKind(4, 96, 512, 0, "", 196),
];

/** `services` is how many run at a time, on average. */
const sites: Record<string, { machines: MachineSpec[]; services: number; jobsPerDay: number }> = {
  closet: { machines: closet, services: 0, jobsPerDay: 36 },
  lab: { machines: lab, services: 24, jobsPerDay: 180 },
  hall: { machines: Array(6).fill(lab).flat(), services: 144, jobsPerDay: 1080 },
};

const serviceDays = 4;

/** Generates services that last for days, and Jobs of one minute to four hours that arrive mostly by day. */
export function generateTrace(site: string, days: number, seed: number): Trace {
  if (!sites[site]) throw new Error(`there is no generated site "${site}". Use ${Object.keys(sites).join(", ")}, or add --traces <folder>`);
  const { jobsPerDay, machines, services } = sites[site];
  const dice = createDice(seed);
  const uniform = () => (dice(1e6) + 1) / 1e6;
  const exponential = (mean: number) => -mean * Math.log(uniform());
  const pods: PodSpec[] = [];
  /** A pod is sized for a random machine, so that it fits somewhere. A third of the GPU pods accept only that machine's model. */
  const add = (kind: string, at: number, seconds: number) => {
    const machine = machines[dice(machines.length)];
    const gpus = kind === "Job" && dice(20) === 0 ? machine.gpus : Math.min(1, machine.gpus);
    const size = { cpu: 2000 * (1 + dice(4)), mib: 8192 * (1 + dice(4)), gpus };
    const models = gpus > 0 && dice(3) === 0 ? [machine.model] : [];
    pods.push({ ...size, kind, models, workload: `p${pods.length}`, at: Math.round(at), seconds: Math.ceil(seconds) });
  };
  const arrivals = (perDay: number): number[] => {
    const times: number[] = [];
    for (let at = exponential(day / perDay); at < days * day; at += exponential(day / perDay)) times.push(at);
    return times;
  };
  for (const at of [...Array(services).fill(0), ...arrivals(services / serviceDays)]) add("Deployment", at, exponential(serviceDays * day));
  for (const at of arrivals(2 * jobsPerDay)) {
    const activity = 0.5 - 0.4 * Math.cos((2 * Math.PI * at) / day);
    if (uniform() < activity) add("Job", at, 60 * ((4 * hour) / 60) ** uniform());
  }
  return { machines, pods };
}
