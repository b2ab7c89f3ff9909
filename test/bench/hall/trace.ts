// Fault traces: read from a folder, or generated from a seed.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { createDice } from "#test/fuzz/mutate.ts";
import { gpuNames } from "./rig.ts";

const day = z.number();
const machine = z.string().regex(/^g\d{3}$/);
const look = z.enum(["ecc", "bus", "gsp", "hang", "dead", "kubelet", "sensor", "silent", "planned"]);
const endedBy = z.enum(["restart", "technician", "site"]);
const label = z.string();
const windowSchema = z.object({ from: day, to: day, faults: z.array(z.tuple([machine, day, day, look, endedBy, label])) });

/** Some days of a trace, with the faults that start in them or still last. Faults are ordered by their start. */
export type Window = z.infer<typeof windowSchema>;

export function readWindows(folder: string): Record<string, Window> {
  const file = join(folder, "trace.json");
  const { data, error } = z.object({ windows: z.record(z.string(), windowSchema) }).safeParse(JSON.parse(readFileSync(file, "utf8")));
  if (error) throw new Error(`${file} is not a fault trace:\n${z.prettifyError(error)}`);
  return data.windows;
}

/** The kinds of generated faults, each after its weight. The weights and the rates below are invented. */
const kinds = [
  [5, "silent", "technician", "NIC"],
  [4, "sensor", "technician", "Fan"],
  [2, "planned", "site", "Test"],
  [2, "hang", "restart", "Kernel panic"],
  [1, "hang", "technician", "CPU"],
  [1, "dead", "technician", "Mainboard"],
  [1, "kubelet", "restart", "Kubelet"],
  ...["ecc", "bus", "gsp"].flatMap((gpu) => ["restart", "technician"].map((cure) => [1, gpu, cure, "GPU"])),
].flatMap(([weight, ...kind]) => Array(weight).fill(kind));
const faultsPerDay = 3;
const meanRepairDays = 2;
/** Faults start this long before the window, so that some machines are already out. */
const leadDays = 7;

export function generateWindow(days: number, seed: number): Window {
  const dice = createDice(seed);
  const exponential = (mean: number) => -mean * Math.log((dice(1e6) + 1) / 1e6);
  const machines = gpuNames(40);
  const faults: Window["faults"] = [];
  for (let start = -leadDays; start < days; start += exponential(1 / faultsPerDay)) {
    const name = machines[dice(machines.length)];
    const [look, endedBy, label] = kinds[dice(kinds.length)];
    const end = start + 1 / 24 + (endedBy === "restart" ? 0 : exponential(meanRepairDays));
    const isOut = faults.some(([other, , until]) => other === name && until > start);
    if (end > 0 && !isOut) faults.push([name, start, end, look, endedBy, label]);
  }
  return { from: 0, to: days, faults };
}
