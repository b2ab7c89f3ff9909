// The machines and pods of a replay. Times are in seconds.
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const hour = 3600;
export const day = 24 * hour;

/** `cpu` is in thousandths of a core. */
export interface Amounts {
  cpu: number;
  mib: number;
  gpus: number;
}

export interface MachineSpec extends Amounts {
  readonly model: string;
  readonly idleWatts: number;
}

export interface PodSpec extends Amounts {
  readonly at: number;
  readonly seconds: number;
  /** An evicted `Job` starts over. A `Deployment` lives for `seconds` from its first start, and a `Scaled` one from its creation. */
  readonly kind: string;
  readonly workload: string;
  /** The GPU models that the pod accepts. An empty list accepts all. */
  readonly models: readonly string[];
}

export interface Trace {
  readonly machines: readonly MachineSpec[];
  readonly pods: readonly PodSpec[];
}

export const machinesOfKind = (count: number, cores: number, gib: number, gpus: number, model: string, idleWatts: number): MachineSpec[] =>
  Array.from({ length: count }, () => ({ cpu: cores * 1000, mib: gib * 1024, gpus, model, idleWatts }));

const textColumns = ["model", "models", "kind", "workload"];

function readRows(file: string, header: string) {
  const [first, ...lines] = readFileSync(file, "utf8").trim().split(/\r?\n/);
  if (first !== header) throw new Error(`${file} must start with the line "${header}", but starts with "${first}"`);
  return lines.map((line, index) => {
    const cells = line.split(",");
    const entries = header.split(",").map((column, at) => {
      if (textColumns.includes(column)) return [column, cells[at] ?? ""];
      if (!/^\d+(\.\d+)?$/.test(cells[at])) throw new Error(`${file}:${index + 2}: ${column} must be a number, but is "${cells[at]}"`);
      return [column, Number(cells[at])];
    });
    return Object.fromEntries(entries);
  });
}

/** Reads `<site>-machines.csv` and `<site>-pods.csv`. */
export function readTrace(folder: string, site: string): Trace {
  const machines = readRows(join(folder, `${site}-machines.csv`), "count,cores,gib,gpus,model,idleWatts");
  const pods = readRows(join(folder, `${site}-pods.csv`), "at,seconds,kind,workload,milliCpu,mib,gpus,models");
  return {
    machines: machines.flatMap((row) => machinesOfKind(row.count, row.cores, row.gib, row.gpus, row.model, row.idleWatts)),
    pods: pods.map(({ milliCpu, models, ...row }) => ({ ...row, cpu: milliCpu, models: models ? models.split("|") : [] })),
  };
}

/** Drops the first `seconds` of a trace. The pods that run at that time start at once, for the rest of their time. */
export const startingAt = ({ machines, pods }: Trace, seconds: number): Trace => ({
  machines,
  pods: pods
    .filter((pod) => pod.at + pod.seconds >= seconds)
    .map((pod) => ({ ...pod, at: Math.max(0, pod.at - seconds), seconds: pod.seconds - Math.max(0, seconds - pod.at) })),
});
