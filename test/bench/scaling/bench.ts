import { parseArgs } from "node:util";
import { rounded, type Workload, warmUp } from "./cluster.ts";
import { generateTrace } from "./generated.ts";
import { alwaysOn, autoscaler, replayModel } from "./model.ts";
import { replayProduct } from "./product.ts";
import { day, readTrace, startingAt } from "./trace.ts";

const defaultDays = { closet: 7, lab: 3, hall: 0.5 };

/** The settings with which Lightsout can replay a trace. */
const settings = {
  default: {},
  consolidate: { scale: { consolidate: true } },
  drain: { scale: { drain: true } },
  "most-allocated": { scoring: "most-allocated" },
};

const columns = {
  "energy %": (one) => one.energyPercent,
  "mean wait s": (one) => one.waitMean,
  "max wait s": (one) => one.waitMax,
  "starts/day": (one) => one.startsPerMachineDay,
  evictions: (one) => one.evictions,
  "of Jobs": (one) => one.jobEvictions,
  blocked: (one) => one.blockedPods,
  starved: (one) => one.starvedPods,
  alerts: ({ messages = {} }) => (messages.urgent ?? 0) + (messages.normal ?? 0),
};

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const printRow = (name: string, cellOf: (title: string) => unknown): void =>
  print([name.padEnd(36), ...Object.keys(columns).map((title) => String(cellOf(title)).padStart(title.length))].join("  "));

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return rounded((sorted[sorted.length >> 1] + sorted[(sorted.length - 1) >> 1]) / 2, 2);
}

function numberOf(flag: string, text: string, least: number): number {
  if (Number.isFinite(Number(text)) && Number(text) >= least) return Number(text);
  throw new Error(`--${flag} must be a number of at least ${least}, but is "${text}"`);
}

function readArguments() {
  const { positionals, values } = parseArgs({
    args: process.argv.slice(3),
    allowPositionals: true,
    options: {
      traces: { type: "string" },
      days: { type: "string" },
      "from-day": { type: "string", default: "0" },
      seeds: { type: "string", default: "1" },
      with: { type: "string", default: "default,consolidate" },
      story: { type: "boolean" },
    },
  });
  const names = values.with.split(",");
  const unknown = names.find((name) => !Object.hasOwn(settings, name));
  if (unknown !== undefined) throw new Error(`--with takes ${Object.keys(settings).join(", ")}, but not "${unknown}"`);
  return {
    sites: positionals.length > 0 ? positionals : ["closet", "lab"],
    names,
    traces: values.traces,
    days: values.days === undefined ? undefined : numberOf("days", values.days, rounded(warmUp / day)),
    fromDay: numberOf("from-day", values["from-day"], 0),
    seeds: values.seeds.split(",").map((seed) => numberOf("seeds", seed, 0)),
    story: values.story ? print : undefined,
  };
}

/** Prints a row for each seed, and one with the medians. Returns the median energy. */
async function measure(name: string, workloads: readonly Workload[], replay: (workload: Workload) => unknown): Promise<number> {
  const results = [];
  for (const workload of workloads) {
    const result = await replay(workload);
    if (result.violations?.length) throw new Error(`${name} has mistreated a machine: ${result.violations.join("; ")}`);
    results.push(result);
    if (workloads.length > 1) printRow(`${name}, seed ${workload.seed}`, (title) => columns[title](result));
  }
  printRow(workloads.length > 1 ? `${name}, median` : name, (title) => median(results.map(columns[title])));
  return median(results.map(({ energyPercent }) => energyPercent));
}

/** Replays workloads through Lightsout in fake time. Each ratio divides its idle energy by that of the model of cluster-autoscaler. */
export async function scaling(): Promise<Record<string, number>> {
  const { fromDay, names, seeds, sites, story, traces, days: givenDays } = readArguments();
  const ratios: Record<string, number> = {};
  for (const site of sites) {
    const days = givenDays ?? defaultDays[site] ?? 1;
    const workloads = seeds.map((seed) => {
      const whole = traces === undefined ? generateTrace(site, fromDay + days, seed) : readTrace(traces, site);
      return { trace: startingAt(whole, fromDay * day), hours: 24 * days, seed };
    });
    print(`\n${site}: ${workloads[0].trace.machines.length} machines, ${24 * days} hours of a ${traces ? "trace" : "generated workload"}`);
    printRow("", (title) => title);
    await measure("always on (model)", workloads, (workload) => replayModel(workload, alwaysOn));
    const baseline = await measure("cluster-autoscaler (model)", workloads, (workload) => replayModel(workload, autoscaler));
    for (const name of names) {
      const energy = await measure(`Lightsout, ${name}`, workloads, (workload) => replayProduct({ ...workload, ...settings[name], story }));
      ratios[`${site}.${name}`] = rounded(energy / baseline, 2);
    }
  }
  return ratios;
}
