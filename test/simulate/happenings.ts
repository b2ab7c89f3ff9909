import { createDice, type Dice } from "#test/fuzz/mutate.ts";
import { byMonitoring } from "./alerts.ts";
import { onBadDays } from "./bad-days.ts";
import { whenRefused } from "./budgets.ts";
import { cancellations } from "./cancellations.ts";
import { inConsolidation } from "./consolidation.ts";
import { onDemand } from "./demand.ts";
import { forEvictions } from "./evictions.ts";
import { forFastPaths } from "./fast-paths.ts";
import { byTheWorld } from "./faults.ts";
import { inFaultyBmcs } from "./faulty-bmcs.ts";
import { inFaultyFunctions } from "./faulty-functions.ts";
import { inFirmware } from "./firmware.ts";
import { inGpus } from "./gpus.ts";
import { onHypervisors } from "./hypervisor-faults.ts";
import { atOutlets } from "./mains.ts";
import { inMaintenance } from "./maintenance.ts";
import { onPhones } from "./on-call.ts";
import { byOthers } from "./others-work.ts";
import { fed } from "./outlets.ts";
import { bySensors } from "./own-functions.ts";
import { byPeople } from "./people.ts";
import { gpuMachines } from "./pool.ts";
import { atTheConsole } from "./poweroffs.ts";
import { machineNames } from "./process.ts";
import { againstProof } from "./proof.ts";
import { withoutQuorum } from "./quorum-loss.ts";
import { inRemovals } from "./removals.ts";
import { byThemselves } from "./restarts.ts";
import { sideBySide } from "./rollouts.ts";
import type { Scene } from "./scene.ts";
import { inSickness, repairsOf } from "./sickness.ts";
import type { History } from "./simulation.ts";
import { withDarkBmcs } from "./slow-bmcs.ts";
import { withStarts } from "./starts.ts";
import { inSystems } from "./systems.ts";
import { ofLightsout } from "./upgrades.ts";
import { withHiddenDemands } from "./wrong-guesses.ts";

/** One fault, or one action of a person. Happenings do not depend on each other, so the shrinker may remove any of them. */
export interface Happening {
  /** Seconds from the beginning. */
  readonly at: number;
  readonly what: What;
  readonly machine: string;
  /** Duration in seconds, if the happening is temporary. */
  readonly lasts: number;
  /** A random number that selects a variant, such as which run is cancelled or after how many calls a process dies. */
  readonly nth: number;
  /**
   * For written histories: `at` counts from the first line of the story that matches. A request that has passed its gate has the cue
   * "<verb> is on its way to <machine>".
   */
  readonly cue?: RegExp;
}

/** A kind of happening. */
export interface Kind {
  /** The relative frequency in random histories. A kind with weight 0 is never drawn. */
  readonly weight: number;
  /** Drawn only for sites with more than ten machines. Tests name seeds of small sites, so those histories must not change. */
  readonly larger?: true;
  happen(scene: Scene, happening: Happening): void;
  /** Describes the happening for the story. */
  tell(happening: Happening): string;
}

const everyDay = { ...byTheWorld, ...byPeople };
const kinds = {
  ...everyDay,
  ...ofLightsout,
  ...inMaintenance,
  ...onDemand,
  ...onPhones,
  ...byMonitoring,
  ...atOutlets,
  ...inGpus,
  ...atTheConsole,
  ...byThemselves,
  ...cancellations,
  ...withoutQuorum,
  ...forFastPaths,
  ...forEvictions,
  ...inSickness,
  ...onBadDays,
  ...againstProof,
  ...whenRefused,
  ...withHiddenDemands,
  ...sideBySide,
  ...inSystems,
  ...byOthers,
  ...bySensors,
  ...inFaultyFunctions,
  ...inFaultyBmcs,
  ...inFirmware,
  ...inRemovals,
  ...withStarts,
  ...withDarkBmcs,
  ...onHypervisors,
  ...inConsolidation,
};
export type What = keyof typeof kinds;

export const kindOf = (what: What): Kind => kinds[what];

const minutes = 60;
/** Most happenings last for minutes, and some for hours. */
const durations = [20, 90, 4 * minutes, 8 * minutes, 20 * minutes, 60 * minutes, 180 * minutes];
/** Pauses between happenings. Most are short and a few last for hours, so faults come in bursts. */
const pauses = [0, 1, 10, 30, 60, 2 * minutes, 5 * minutes, 10 * minutes, 30 * minutes, 60 * minutes, 240 * minutes, 480 * minutes];

/** The size of most sites. Large sites are rare, because a history with a hundred machines takes twenty times as long. */
const small = 10;
const sizeOf = (seed: number): number => {
  const drawn = createDice(seed + 1_000_000)(100);
  return drawn === 0 ? 100 : drawn < 20 ? 25 : small;
};

/** How many other machines a site with a pool that scales has. */
export const besidePool = 6;

/** Generates the site and the happenings of a seed. One seed in four has maintenance, and another a pool that scales. One in 32 has both. */
export function historyOf(seed: number, days: number, scales = seed % 4 === 3): History {
  const dice = createDice(seed);
  const processes = 1 + dice(3);
  const site = { seed, days, processes, machines: scales ? besidePool : sizeOf(seed), maintenance: seed % 4 === 0 || seed % 32 === 31 };
  const ways = seed >= firstWithWol && seed % 8 === 2 && { wol: true };
  const from = { ...everyDay, ...(site.maintenance && inMaintenance), ...(scales && onDemand) };
  if (seed >= firstWithOutlets && seed % 4 === 1 && !scales) {
    // Most things happen to the machines that have outlets.
    const names = [...machineNames(small), ...Object.keys(fed).flatMap((name) => [name, name, name])];
    return { ...site, machines: small, outlets: true, happenings: draw(dice, days, names, { ...everyDay, ...atOutlets }) };
  }
  if (!scales) return withPhones({ ...site, ...ways, happenings: draw(dice, days, machineNames(site.machines), from) });
  const capacity = { min: dice(2), drain: dice(3) === 0, ups: dice(3) === 0, ...(dice(3) === 0 && { node: "keep" as const }) };
  // Most things happen to the pool.
  const names = [...machineNames(site.machines), ...gpuMachines.flatMap(({ name }) => [name, name, name])];
  return { ...site, capacity, happenings: draw(dice, days, names, from) };
}

/** Tests name lower seeds, so those must stay as they are. */
const firstWithPhones = 10_000;
const firstWithWol = 30_000;
const firstWithOutlets = 100_000;

/** Gives one seed in four phones. What happens on them has its own dice, and follows soon after every second other happening. */
function withPhones(history: History): History {
  const { days, happenings, machines, seed } = history;
  // A list of more machines pauses in real time, so its history could not be repeated.
  if (seed < firstWithPhones || seed % 4 !== 2 || machines > 25) return history;
  const dice = createDice(seed + 2_000_000);
  const more = draw(dice, days, machineNames(1), onPhones).flatMap((one, index) => {
    const before = happenings[2 * index];
    return before ? { ...one, at: before.at + dice(20 * minutes) } : [];
  });
  return { ...history, phones: true, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}

/** Tests name lower seeds, so those must stay as they are. */
const firstWithGpus = 20_000;

/** Gives one seed in four sick GPUs, half of them in a pool that scales. They have their own dice, and often fail just before another happening. */
export function withSickGpus(history: History): History {
  const { capacity, days, happenings, machines, seed } = history;
  if (seed < firstWithGpus || ![1, 3].includes(seed % 8) || machines > small) return history;
  const dice = createDice(seed + 5_000_000);
  const names = capacity ? gpuMachines.map(({ name }) => name) : machineNames(machines).slice(3);
  const more = draw(dice, days, names, inGpus).flatMap((one, index) => {
    const other = happenings[4 * index];
    const isNear = other !== undefined && names.some((name) => name === other.machine);
    return other ? { ...one, at: other.at - dice(5 * minutes), ...(isNear && { machine: other.machine }) } : [];
  });
  return { ...history, gpus: true, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}

/** Tests name lower seeds, so those must stay as they are. */
const firstWithOddSigns = 200_000;

/** Lets every third GPU fail without an Xid, and turns every second failure of mains into a UPS that only seems to report one. */
export function withOddSigns(history: History): History {
  if (history.seed < firstWithOddSigns) return history;
  const dice = createDice(history.seed + 7_000_000);
  const happenings = history.happenings.map((one): Happening => {
    if (one.what === "a GPU fails" && dice(3) === 0) return { ...one, what: "a GPU fails without an Xid" };
    return one.what === "mains fails" && dice(2) === 0 ? { ...one, what: "the UPS contradicts itself" } : one;
  });
  return { ...history, happenings };
}

/** Tests name lower seeds, so those must stay as they are. */
const firstWithCrashedPods = 11_000_000;

/** Lets a pod crash in place with each GPU that fails beside a job. */
export function withCrashedPods(history: History): History {
  if (history.seed < firstWithCrashedPods) return history;
  const happenings = history.happenings.flatMap((one): Happening[] =>
    one.what.startsWith("a GPU fails") ? [one, { ...one, what: "a pod crashes with its GPU" }] : [one],
  );
  return { ...history, happenings };
}

/** Tests name lower seeds, so those must stay as they are. */
const firstWithPoweroffs = 300_000;

/** Gives every seed some people who type poweroff, with their own dice, and kubelets that are Ready before their GPUs. */
export function withPoweroffs(history: History): History {
  const { capacity, days, happenings, machines, seed } = history;
  if (seed < firstWithPoweroffs) return history;
  const names = capacity ? gpuMachines.map(({ name }) => name) : machineNames(machines).slice(3);
  const more = draw(createDice(seed + 11_000_000), days, names, atTheConsole).filter((_, index) => index % 10 === 0);
  return { ...history, lateGpus: true, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}

/** Tests name lower seeds, so those must stay as they are. */
const firstWithSickness = 1_000_000;

/** Gives every seed sick machines, a level of repair for each pool, and an operator. Every second sickness comes just before another happening. */
export function withSickness(history: History): History {
  const { capacity, days, happenings, machines, seed } = history;
  if (seed < firstWithSickness) return history;
  const dice = createDice(seed + 17_000_000);
  const names = [...machineNames(machines), ...(capacity ? gpuMachines.map(({ name }) => name) : [])];
  const more = draw(dice, days, names, inSickness).flatMap((one, index) => {
    const other = index % 6 === 0 ? happenings[dice(happenings.length)] : undefined;
    if (other) return { ...one, at: other.at - dice(9 * minutes), machine: other.machine };
    return index % 6 === 3 ? one : [];
  });
  return {
    ...history,
    repair: repairsOf(seed),
    operator: true,
    happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at),
  };
}

/** Gives every seed with sickness a few bad days, with their own dice. With outlets, half of them hit a machine that has only a plug. */
export function withBadDays(history: History): History {
  const { days, happenings, machines, outlets, seed } = history;
  if (seed < firstWithSickness) return history;
  const workers = machineNames(machines).slice(3);
  const names = outlets ? workers.flatMap((name) => (fed[name]?.bmc === false ? [name, name, name] : name)) : workers;
  const more = draw(createDice(seed + 19_000_000), days, names, onBadDays).filter((_, index) => index % 12 === 0);
  return { ...history, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}

/** Gives every seed with sickness checks, and a few upgrades whose reboots hang or whose checks fail, with their own dice. */
export function withProofs(history: History): History {
  const { days, happenings, machines, seed } = history;
  if (seed < firstWithSickness) return history;
  const more = draw(createDice(seed + 53_000_000), days, machineNames(machines).slice(3), againstProof).filter(
    (_, index) => index % 12 === 0,
  );
  return { ...history, checks: true, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}

/** Gives every seed with sickness slow servers, and machines that panic and restart by themselves, with their own dice. */
export function withRestarts(history: History): History {
  const { capacity, days, happenings, machines, seed } = history;
  if (seed < firstWithSickness) return history;
  const names = [...machineNames(Math.min(machines, small)), ...(capacity ? gpuMachines.map(({ name }) => name) : [])];
  const more = draw(createDice(seed + 23_000_000), days, names, byThemselves).filter((_, index) => index % 6 === 0);
  return { ...history, restarts: true, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}

/** Gives every seed with sickness an API that is busy and budgets that refuse, with their own dice. */
export function withRefusals(history: History): History {
  const { days, happenings, machines, seed } = history;
  if (seed < firstWithSickness) return history;
  const more = draw(createDice(seed + 29_000_000), days, machineNames(machines).slice(3), whenRefused).filter(
    (_, index) => index % 16 === 0,
  );
  return { ...history, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}

/** Gives every third seed with sickness machines whose systems differ from the declared one, and upgrades them. It has its own dice. */
export function withSystems(history: History): History {
  const { days, happenings, machines, maintenance, seed } = history;
  const dice = createDice(seed + 31_000_000);
  if (seed < firstWithSickness || dice(3) !== 0) return history;
  const drawn = draw(dice, days, machineNames(Math.min(machines, small)), inSystems);
  const more = drawn.filter(({ what }, index) => index % 3 === 0 && (maintenance || what !== "rebuild of a system, agreed"));
  return { ...history, systems: true, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}

/** Adds a mistake in the configuration to every third rebuild: shortly before its order, or while it runs. It has its own dice. */
export function withMistakes(history: History): History {
  const dice = createDice(history.seed + 3_000_000);
  const mistakes = history.happenings.flatMap((one): Happening[] =>
    one.what === "rebuild, agreed" && dice(3) === 0
      ? [{ ...one, what: "a patch has a mistake", at: one.at - 30 + dice(120), lasts: 2 * one.lasts + 600 }]
      : [],
  );
  return { ...history, happenings: [...history.happenings, ...mistakes].toSorted((one, other) => one.at - other.at) };
}

/** Tests name lower seeds, so those must stay as they are. */
const firstWithOthersWork = 2_000_000;

/** Adds firmware flashes and the maintenance of other controllers, with their own dice. Half of them come just before another happening. */
export function withOthersWork(history: History): History {
  const { days, happenings, machines, seed } = history;
  if (seed < firstWithOthersWork) return history;
  const dice = createDice(seed + 61_000_000);
  const names = machineNames(machines);
  const more = draw(dice, days, names, byOthers).flatMap((one, index) => {
    const other = index % 8 === 0 ? happenings[dice(happenings.length)] : undefined;
    if (other && names.includes(other.machine)) return { ...one, at: Math.max(600, other.at - dice(5 * minutes)), machine: other.machine };
    return index % 8 === 4 ? one : [];
  });
  return { ...history, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}

export function draw(dice: Dice, days: number, machines: readonly string[], from: Readonly<Record<string, Kind>>): readonly Happening[] {
  const all = Object.entries(from).flatMap(([what, { larger, weight }]) =>
    Array.from({ length: larger && machines.length <= small ? 0 : weight }, () => what as What),
  );
  const pick = <One>(among: readonly One[]): One => among[dice(among.length)] as One;
  const happenings: Happening[] = [];
  let machine = pick(machines);
  // The history starts with ten to twenty quiet minutes.
  for (let at = 600 + dice(600); at < days * 86_400; at += pick(pauses) + dice(20)) {
    // Usually pick the same machine again, because overlapping faults and orders find the most bugs.
    if (dice(5) < 2) machine = pick(machines);
    happenings.push({ at, what: pick(all), machine, lasts: pick(durations), nth: dice(64) });
  }
  return happenings;
}
