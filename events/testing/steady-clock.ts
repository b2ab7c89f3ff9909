import { performance as eventLoop } from "node:perf_hooks";
import { type Clock, systemClock } from "../util/clock.ts";

/** How often a timer checks that the event loop runs, and how much wall time each check may add at most, in milliseconds. */
const everyMs = 10;
const maxMs = 20;
/**
 * A check adds `busyMs`, and `idleWeight` times the event loop's idle time. Otherwise each turn of an overloaded loop would add `maxMs`, and
 * on a fast clock, a request that takes a few turns would time out. Up to a load of 80 %, the clock keeps its full speed.
 */
const busyMs = 2;
const idleWeight = 4;
/** The timer stops after so many checks without a sleep or a reading. It costs over 1 % of a core, and tests never stop their clocks. */
const maxIdleChecks = 100;

// All clocks share this state and one timer, because tests create many clocks.
let timer: NodeJS.Timeout | undefined;
let passedMs = 0;
let checkedAt = 0;
let idleAtCheck = 0;
let idleChecks = 0;
let sleeps = 0;

function sinceCheck(at: number): number {
  const idleMs = eventLoop.nodeTiming.idleTime - idleAtCheck;
  return Math.min(at - checkedAt, busyMs + idleWeight * idleMs, maxMs);
}

function advance(ms: number, at: number): void {
  passedMs += ms;
  checkedAt = at;
  idleAtCheck = eventLoop.nodeTiming.idleTime;
}

function check(): void {
  const at = performance.now();
  advance(sinceCheck(at), at);
  idleChecks = sleeps > 0 ? 0 : idleChecks + 1;
  if (idleChecks < maxIdleChecks) return;
  clearInterval(timer);
  timer = undefined;
}

/** The milliseconds of wall time in which this process kept up. Time in which no clock was used counts in full. */
function steadyMs(): number {
  const at = performance.now();
  idleChecks = 0;
  if (!timer) {
    advance(at - checkedAt, at);
    timer = setInterval(check, everyMs).unref();
  }
  return passedMs + sinceCheck(at);
}

/**
 * A clock that runs `factor` times as fast as wall time, as long as this process keeps up. While the machine or the event loop is too busy,
 * the clock waits: a stall never makes a deadline of the tested code pass. For tests that run entirely in this process and on this clock.
 */
export function steadyClock(factor: number): Clock {
  const wall = Date.now();
  const start = steadyMs();
  const mono = () => (steadyMs() - start) * factor;
  return {
    now: () => wall + mono(),
    mono,
    async sleep(ms, signal) {
      const due = mono() + ms;
      sleeps += 1;
      try {
        do await systemClock.sleep(Math.max(0, due - mono()) / factor, signal);
        while (mono() < due);
      } finally {
        sleeps -= 1;
      }
    },
  };
}
