// Replays one window of a fault trace in a hall.
import { createPlayer, type Fault, isOfSite } from "./faults.ts";
import { figuresOf, sizes } from "./figures.ts";
import { startOperator } from "./people.ts";
import { days, type Hall, hours, minutes } from "./rig.ts";
import { rollOutToEnd } from "./rollout.ts";
import type { Window } from "./trace.ts";

interface Options {
  /** Skips quiet time by moving the wall clock. `lightsout report` does not count the skipped time. */
  readonly skips: boolean;
  /** The technician unplugs a machine, so that its BMC is silent too. */
  readonly unplugs: boolean;
  /** Measures a Talos rollout that starts with the window. */
  readonly withRollout: boolean;
  readonly story?: ((line: string) => void) | undefined;
}

export async function replay(hall: Hall, { faults: rows, from, to }: Window, { skips, story, unplugs, withRollout }: Options) {
  const { clock, lightsout, world } = hall;
  const player = createPlayer(hall, { unplugs });
  const { commands, kinds } = startOperator(hall, player.tickets);
  const zero = clock.now() + (skips ? 2 * days : 6 * hours);
  const at = (day: number) => zero + (day - from) * days;
  let earlier = 0;
  const faults = rows.map(([machine, start, end, look, endedBy, label]): Fault => {
    const counters = { podDownMs: 0, relapses: 0, restarts: 0, cuts: 0, underTechnician: 0 };
    const fault = { machine, look, endedBy, label, start: at(start), end: at(end), isCarried: start < from, ...counters };
    if (!fault.isCarried) return fault;
    // Machines that were already out fail one by one before the window. Those that stay out beyond it are never repaired.
    return { ...fault, start: clock.now() + (isOfSite(fault) ? 0 : 10 + 25 * earlier++) * minutes, end: end > to ? Infinity : at(end) };
  });
  player.start(faults);

  const blocked = new Map<string, string>();
  /** Skips to five minutes before the next event when no run works, and nothing has happened for 22 minutes. */
  const live = async (end: number, isDone = () => false) => {
    while (clock.now() < end && !isDone()) {
      await clock.sleep(minutes);
      const runs = await hall.openRuns();
      for (const { function: name, key, reason, run, ...rest } of runs) {
        const guard = reason.includes("it may be the cause") ? "repeat" : rest.guard;
        if (!guard || clock.now() < zero || blocked.has(run + guard)) continue;
        blocked.set(run + guard, `${name}: ${guard}`);
        hall.note(`  guard ${guard} stops ${name} ${key}: ${reason}`);
      }
      const isWaiting = [...player.active.values()].some(
        ({ endedBy, fineAt, hasTicket }) => fineAt || (endedBy === "restart" && !hasTicket),
      );
      if ((!skips && clock.now() < at(to)) || player.isBusy() || hall.quietMs() < (runs.length > 0 || isWaiting ? 65 : 22) * minutes)
        continue;
      const ms = Math.min(player.nextAt(), end, isWaiting ? clock.now() + 6 * hours : Infinity) - 5 * minutes - clock.now();
      if (ms < 10 * minutes) continue;
      hall.skip(ms);
      await clock.sleep(4 * minutes);
    }
  };
  await live(zero);
  if (withRollout) {
    // A training pod needs two minutes to save a checkpoint.
    world.api.drainMs = 2 * minutes;
    const asleep = world.machines().filter((box) => box.name.startsWith("spare") && box.power() === "off").length;
    const atStart = { machines: world.machines().length, out: player.active.size, asleep };
    const rollout = await rollOutToEnd(hall);
    return {
      ...atStart,
      ...rollout,
      newFaults: faults.filter((one) => !one.isCarried && one.beganAt).length,
      violations: world.violations(),
    };
  }
  const growth = [await sizes(hall)];
  await live(at((from + to) / 2));
  growth.push(await sizes(hall));
  await live(at(to));
  growth.push(await sizes(hall));
  const status = (await lightsout.type("lightsout status"))?.out ?? "";
  const report = (await lightsout.type(`lightsout report --since ${to - from}d`))?.out;
  const saysNotServing = (await lightsout.status())?.machines.notServing;
  const outOnLastDay = [...player.active.values()].map(({ look, machine }) => `${machine} ${look}`);
  story?.(`STATUS\n${status}\nOUT ${outOnLastDay}\nREPORT\n${report}`);
  const own = faults.filter(({ isCarried }) => !isCarried);
  await live(Math.max(at(to), ...own.map(({ end }) => end)) + 2 * days, () => own.every(({ backAt, beganAt }) => backAt || !beganAt));
  await clock.sleep(20 * minutes);

  return {
    ...figuresOf(hall, { blocked, commands, faults, kinds, zero, end: at(to), visits: player.visits }),
    lastDay: { out: outOnLastDay.length, saysNotServing, statusCharacters: status.length },
    growth,
  };
}
