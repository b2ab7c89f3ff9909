import { createDice, type Dice } from "#test/fuzz/mutate.ts";
import type { Happening, What } from "./happenings.ts";
import { happening } from "./kept.ts";
import { machineNames } from "./process.ts";
import type { SettledPhase } from "./settled-phase.ts";
import type { History } from "./simulation.ts";

/** The histories of lower seeds stay as they are. */
export const firstWithSettledPhase = 6_000_000;

const minutes = 60;

/** A few happenings that belong together, from the time `at` on. */
type Episode = (at: number, dice: Dice, site: { readonly machine: string; readonly workers: readonly string[] }) => readonly Happening[];

const episodes: readonly Episode[] = [
  function blackout(at, dice) {
    const lasts = 3 * minutes + dice(15 * minutes);
    return [happening(at, "a blackout", "cp-1", lasts, dice(64)), happening(at + lasts + 60 + dice(80), "approve", "cp-1", 20, dice(64))];
  },
  function resetByColleague(at, dice, { machine }) {
    const resetAt = at + 2 * minutes + dice(8 * minutes);
    const freeze = happening(at + 30, "freeze", machine, resetAt - at + dice(60));
    return [happening(at, "hangs", machine), ...(dice(3) === 0 ? [] : [freeze]), happening(resetAt, "reboots", machine)];
  },
  function resetByWatchdog(at, dice, { machine }) {
    return [happening(at, "hangs until its watchdog resets it", machine, 20, dice(5 * minutes))];
  },
  function morning(at, dice, { workers }) {
    const first = dice(workers.length);
    return [...workers, ...workers]
      .slice(first, first + 3)
      .flatMap((name, index) => [happening(at + index, "off", name), happening(at + 15 * minutes + index, "on", name)]);
  },
  function editsDuringHang(at, dice, { machine }) {
    const edits = Array.from({ length: 2 + dice(4) }, (_, nth) => happening(at + 30 + 90 * nth, "the configuration changes", machine));
    return [happening(at, "hangs", machine), ...edits];
  },
];

/** A machine that is found off, whose question nobody answers; a dead kubelet that no restart fixes; and a dead machine. */
const lastingFaults: readonly (readonly [What, number])[] = [
  ["loses power", 0],
  ["its kubelet dies", 3],
  ["dies for good", 0],
];

/** The names of a site's machines, without its pool. */
interface Names {
  readonly controlPlanes: readonly string[];
  readonly workers: readonly string[];
}

function drawEpisode(at: number, dice: Dice, { controlPlanes, workers }: Names): readonly Happening[] {
  const names = [...controlPlanes, ...workers];
  return episodes[dice(episodes.length)]?.(at, dice, { machine: names[dice(names.length)] ?? "", workers }) ?? [];
}

const byTime = (one: Happening, other: Happening): number => one.at - other.at;

/** Begins with an episode that no other fault disturbs. The lasting faults follow, too far apart to be a mass failure. */
function settledPhaseOf(dice: Dice, site: Names): SettledPhase {
  const { controlPlanes, workers } = site;
  const pick = (names: readonly string[]): string => names[dice(names.length)] ?? "";
  const episode = drawEpisode(10 * minutes, dice, site).toSorted(byTime);
  const timeOf = (index: number): number => (episode.at(-1)?.at ?? 0) + 15 * minutes * (index + 1);
  // If one control plane is down already, or there is only one, the hang takes the API with it.
  const isOfControlPlanes = dice(3) === 0;
  const lasting = lastingFaults
    .filter(() => dice(2) === 0)
    .map(([what, nth], index) =>
      happening(timeOf(index), what, pick(isOfControlPlanes && index === 0 ? controlPlanes : workers), 86_400, nth),
    );
  return {
    happenings: [...episode, ...lasting],
    machine: pick(isOfControlPlanes ? controlPlanes : workers),
    reloads: dice(3) === 0,
    resets: dice(4) !== 0,
  };
}

/**
 * Ends every seed with a settled phase, and adds eight episodes a day in which machines start or Lightsout reloads. Silent peers cost their
 * timeouts. Half of the sites boot slowly, and three in four have BMCs that show no boot progress.
 */
export function withSettledPhase(history: History): History {
  const { days, machines, oneControlPlane, seed } = history;
  if (seed < firstWithSettledPhase) return history;
  const dice = createDice(seed + 97_000_000);
  const end = Math.floor(days * 86_400);
  const site = { controlPlanes: machineNames(oneControlPlane ? 1 : 3), workers: machineNames(machines).slice(3) };
  const more = Array.from({ length: Math.ceil(8 * days) }).flatMap(() => drawEpisode(600 + dice(Math.max(1, end - 1800)), dice, site));
  const happenings = [...history.happenings, ...more.filter(({ at }) => at < end)]
    // The settled phase waits for temporary faults, so they end soon after the history.
    .map((one) => ({ ...one, lasts: Math.min(one.lasts, Math.max(0, end - one.at) + 5 * minutes) }))
    .toSorted(byTime);
  return {
    ...history,
    ...(dice(4) !== 0 && { fastPaths: false, pace: "quick" }),
    ...{ happenings, timing: true, slowBoots: dice(2) === 0 },
    settled: settledPhaseOf(dice, site),
    // Most histories use up the default budget, which would block every recovery in the settled phase.
    ...(dice(4) !== 0 && { fleetBudget: 40 }),
  };
}
