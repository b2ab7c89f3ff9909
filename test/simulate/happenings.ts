import { createDice, type Dice } from "#test/fuzz/mutate.ts";
import { byTheWorld } from "./faults.ts";
import { inMaintenance } from "./maintenance.ts";
import { byPeople } from "./people.ts";
import { machineNames } from "./process.ts";
import type { Scene } from "./scene.ts";
import type { History } from "./simulation.ts";

/** One thing that happens. Each stands for itself, so that any may be left out. */
export interface Happening {
  /** Seconds from the beginning. */
  readonly at: number;
  readonly what: What;
  readonly machine: string;
  /** For how many seconds, where it does not last. */
  readonly lasts: number;
  /** One of several: which run, how many calls, which way. */
  readonly nth: number;
}

/** A kind of happening. */
export interface Kind {
  /** How often it is drawn, against the others; 0: never, it is for histories that are kept. */
  readonly weight: number;
  /** Drawn for larger sites alone: so the histories of small ones, of which tests name the seeds, stay what they are. */
  readonly larger?: true;
  happen(scene: Scene, happening: Happening): void;
  /** As a story tells it. */
  tell(happening: Happening): string;
}

const everyDay = { ...byTheWorld, ...byPeople };
const kinds = { ...everyDay, ...inMaintenance };
export type What = keyof typeof kinds;

export const kindOf = (what: What): Kind => kinds[what];

const minutes = 60;
/** Most things are over soon; some last for hours. */
const durations = [20, 90, 4 * minutes, 8 * minutes, 20 * minutes, 60 * minutes, 180 * minutes];
/** From one thing to the next. Troubles come in heaps: most follow each other within minutes, and then there is peace for hours. */
const pauses = [0, 1, 10, 30, 60, 2 * minutes, 5 * minutes, 10 * minutes, 30 * minutes, 60 * minutes, 240 * minutes, 480 * minutes];

/** How many machines stand there, of a hundred seeds: ten as a rule, since a hundred take as long as twenty such histories. */
const small = 10;
const sizeOf = (seed: number): number => {
  const drawn = createDice(seed + 1_000_000)(100);
  return drawn === 0 ? 100 : drawn < 20 ? 25 : small;
};

/** The history of a seed: its place, and what happens there. Every fourth seed has days of maintenance. */
export function historyOf(seed: number, days: number): History {
  const dice = createDice(seed);
  const processes = 1 + dice(3);
  const machines = sizeOf(seed);
  const maintenance = seed % 4 === 0;
  return {
    seed,
    days,
    machines,
    processes,
    maintenance,
    happenings: draw(dice, days, machineNames(machines), maintenance ? kinds : everyDay),
  };
}

function draw(dice: Dice, days: number, machines: readonly string[], from: Readonly<Record<string, Kind>>): readonly Happening[] {
  const all = Object.entries(from).flatMap(([what, { larger, weight }]) =>
    Array.from({ length: larger && machines.length <= small ? 0 : weight }, () => what as What),
  );
  const pick = <One>(among: readonly One[]): One => among[dice(among.length)] as One;
  const happenings: Happening[] = [];
  let machine = pick(machines);
  // People and machines are given some time first.
  for (let at = 600 + dice(600); at < days * 86_400; at += pick(pauses) + dice(20)) {
    // What befalls a machine that something is done to already is what nobody thought of.
    if (dice(5) < 2) machine = pick(machines);
    happenings.push({ at, what: pick(all), machine, lasts: pick(durations), nth: dice(64) });
  }
  return happenings;
}
