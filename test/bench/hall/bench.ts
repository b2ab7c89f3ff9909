import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { round, sum } from "./figures.ts";
import { reserves } from "./pods.ts";
import { replay } from "./replay.ts";
import { withHall } from "./rig.ts";
import { generateWindow, readWindows, type Window } from "./trace.ts";

const print = (line: string): void => void process.stdout.write(`${line}\n`);

function readArguments() {
  const flag = { type: "boolean" } as const;
  const text = { type: "string" } as const;
  const options = { traces: text, seed: text, days: text, story: flag, "no-skip": flag, "cords-stay": flag };
  const { positionals, values } = parseArgs({ args: process.argv.slice(3), allowPositionals: true, options });
  const { days = "7", seed = String(randomInt(1e9)), traces } = values;
  if (!/^\d+$/.test(seed)) throw new Error(`--seed must be a whole number, but is "${seed}"`);
  if (!(Number(days) > 0 && Number(days) <= 365)) throw new Error(`--days must be above 0 and at most 365, but is "${days}"`);
  if (traces === undefined && positionals.length > 0) throw new Error(`to replay the window "${positionals[0]}", add --traces <folder>`);
  const windows = traces === undefined ? { [`seed ${seed}`]: generateWindow(Number(days), Number(seed)) } : readWindows(traces);
  const unknown = positionals.find((name) => !Object.hasOwn(windows, name));
  if (unknown !== undefined) throw new Error(`the trace has no window "${unknown}". Use ${Object.keys(windows).join(", ")}`);
  return {
    windows: Object.entries(windows).filter(([name]) => positionals.length === 0 || positionals.includes(name)),
    options: { skips: !values["no-skip"], unplugs: !values["cords-stay"], story: values.story ? print : undefined },
  };
}

/** Only the machines with faults are simulated, and enough others to give the guards the limits of a large hall. */
function machinesFor({ faults }: Window, withRollout: boolean): string[] {
  const spares = withRollout ? ["spare-1", "spare-2", "spare-3"] : [];
  const machines = new Set([...faults.map(([machine]) => machine), ...reserves, ...spares]);
  for (let number = 300 + machines.size; machines.size < (withRollout ? 45 : 20); number += 1) machines.add(`g${number}`);
  return [...machines];
}

function totalsOf(results) {
  const total = (read) => round(sum(results.map(read)));
  return {
    faults: total((one) => one.faults),
    podHoursDown: total((one) => one.podHoursDown),
    longestMinutesOnFailedGpu: Math.max(0, ...results.map((one) => one.minutesUntilPodRuns.gpuFaultWithoutJob.max ?? 0)),
    rings: total((one) => one.rings),
    commands: total((one) => sum(Object.values(one.commands))),
    faultsWithSeveralRestarts: total(({ restartsPerFault, visible }) => visible - (restartsPerFault[0] ?? 0) - (restartsPerFault[1] ?? 0)),
    faultsWithSameRestartTwice: total((one) => one.sameRestartTwice),
    outOnLastDay: total(({ lastDay }) => lastDay.out),
    outButCountedAsServing: total(({ lastDay }) => Math.max(0, lastDay.out - lastDay.saysNotServing)),
    machineHoursAfterFine: total((one) => one.machineHoursAfterFine),
    requestsUnderTechnician: total((one) => one.requestsUnderTechnician),
    neverBack: total((one) => one.neverBack),
  };
}

/** Replays hardware faults through Lightsout in fake time. The ratios are per fault. */
export async function hall(): Promise<Record<string, number>> {
  const { options, windows } = readArguments();
  const results = [];
  for (const [name, window] of windows) {
    print(`${name}: ${round(window.to - window.from)} days`);
    const withRollout = name === "rollout";
    const setup = { machines: machinesFor(window, withRollout), story: options.story };
    const result = await withHall(setup, (site) => replay(site, window, { ...options, withRollout }));
    print(JSON.stringify(result));
    if (result.violations.length > 0) throw new Error(`Lightsout has mistreated a machine in ${name}: ${result.violations.join("; ")}`);
    if (!withRollout) results.push(result);
  }
  const totals = totalsOf(results);
  if (totals.faults === 0) return {};
  for (const [name, value] of Object.entries(totals)) print(`${name.padEnd(30)}${String(value).padStart(6)}`);
  if (totals.requestsUnderTechnician > 0) throw new Error("a power request reached a machine during a repair. To see it, add --story");
  const perFault = (name: string) => [`${name}PerFault`, Number((totals[name] / totals.faults).toFixed(2))];
  return Object.fromEntries(["podHoursDown", "rings", "commands"].map(perFault));
}
