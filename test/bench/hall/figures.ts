// The figures of a replay. They are read from the fake world and the phone, and not from Lightsout's own records.
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { allBuckets, allStreams } from "#events/store/store.ts";
import { type Fault, isOfGpu, isOfSite } from "./faults.ts";
import { ownerOf } from "./pods.ts";
import { days, type Hall, hours, minutes } from "./rig.ts";

export const round = (value: number) => Math.round(value * 10) / 10;
export const sum = (all: number[]) => all.reduce((a, b) => a + b, 0);
const tally = (all: string[]) => Object.fromEntries([...Map.groupBy(all, String)].map(([key, { length }]) => [key, length]));
function spread(ms: number[]) {
  const sorted = ms.toSorted((a, b) => a - b).map((one) => round(one / minutes));
  return { count: sorted.length, median: sorted[sorted.length >> 1], max: sorted.at(-1) };
}

/** The sizes of the store and the heap, which show whether they grow. */
export async function sizes({ clock, store }: Hall) {
  const parts = await Promise.all([...allBuckets.map((one) => store.kv.list(one)), ...allStreams.map((one) => store.log.read(one, ">"))]);
  const storeKb = Math.round(JSON.stringify(parts).length / 1000);
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  const heapMb = round(process.memoryUsage().heapUsed / 1e6);
  return { playedHours: round(clock.mono() / hours), storeKb, heapMb, cpuSeconds: round(process.cpuUsage().user / 1e6) };
}

/** Counts what has happened since `zero`. The window lasts until `end`, but its faults are followed until they are over. */
export function figuresOf(hall: Hall, { blocked, commands, end, faults, kinds, visits, zero }) {
  const { clock, world } = hall;
  const own = faults.filter(({ isCarried }) => !isCarried);
  const played = own.filter(({ beganAt }) => beganAt);
  const causeOf = (when: number, machines: readonly string[]) =>
    faults.findLast(({ beganAt = Infinity, machine }) => machines.includes(machine) && beganAt <= when);
  const rings = hall.rings.filter(({ at: when }) => when >= zero);
  const since = (one: Fault, key: "blockedAt" | "podRunsAt" | "backAt") => (one[key] ?? clock.now()) - (one.beganAt ?? 0);
  const each = played.map((one) => ({
    ...one,
    commands: commands.filter((command) => causeOf(command.at, command.machines) === one).map(({ verb }) => verb),
    lateMs: one.fineAt ? (one.backAt ?? clock.now()) - one.fineAt : 0,
  }));
  for (const one of each) hall.note(`ROW ${JSON.stringify(one)}`);
  const visible = each.filter((one) => !isOfSite(one));
  const repaired = each.filter(({ endedBy }) => endedBy === "technician");
  const inPlace = visible.filter((one) => isOfGpu(one) && !ownerOf(one.machine).startsWith("Job/"));
  const hoursOut = (some: Fault[]) =>
    round(
      sum(some.map(({ backAt = Infinity, beganAt = Infinity }) => Math.max(0, Math.min(backAt, end) - Math.max(beganAt, zero)))) / hours,
    );
  return {
    machines: world.machines().length,
    days: round((end - zero) / days),
    faults: played.length,
    visible: visible.length,
    leftOut: own.length - played.length,
    minutesUntilBlocked: spread(visible.map((one) => since(one, "blockedAt"))),
    minutesUntilPodRuns: {
      gpuFaultWithoutJob: spread(inPlace.map((one) => since(one, "podRunsAt"))),
      nodeFault: spread(visible.filter((one) => !isOfGpu(one)).map((one) => since(one, "podRunsAt"))),
    },
    podHoursDown: round(sum(visible.map(({ podDownMs }) => podDownMs)) / hours),
    minutesUntilBackIfRestartCures: spread(visible.filter(({ endedBy }) => endedBy === "restart").map((one) => since(one, "backAt"))),
    minutesAfterTechnician: spread(repaired.map(({ lateMs }) => lateMs)),
    machineHoursAfterFine: round(sum(each.map(({ lateMs }) => lateMs)) / hours),
    neverBack: each.filter(({ backAt }) => !backAt).length,
    visibleWithoutCommand: visible.filter((one) => one.commands.length === 0).length,
    commands: tally(each.flatMap((one) => one.commands)),
    refusedCommands: commands.filter(({ isRefused }) => isRefused).length,
    rings: rings.length,
    ringsLedByOldNews: rings.filter((ring) =>
      hall.rings.some((old) => old.lead === ring.lead && old.at < ring.at - days && old.advice === ring.advice),
    ).length,
    visits: visits.filter((one) => one.from >= zero).length,
    ringsDuringVisits: rings.filter((ring) => visits.some((one) => ring.at >= one.from && ring.at <= one.to + 8 * minutes)).length,
    problems: tally([...kinds.values()]),
    restartsPerFault: tally(visible.map(({ restarts }) => String(restarts))),
    sameRestartTwice: visible.filter(({ cuts, restarts }) => cuts > 1 || restarts - cuts > 1).length,
    mostPowerCycles: Math.max(...each.map(({ cuts }) => cuts)),
    podsKilledByRelapse: sum(each.map(({ relapses }) => relapses)),
    requestsUnderTechnician: sum(faults.map(({ underTechnician }) => underTechnician)),
    guards: tally([...blocked.values()]),
    violations: world.violations(),
    trueHoursOut: {
      gpu: hoursOut(faults.filter(isOfGpu)),
      node: hoursOut(faults.filter((one) => !isOfGpu(one) && !isOfSite(one))),
      site: hoursOut(faults.filter(isOfSite)),
    },
  };
}
