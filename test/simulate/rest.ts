import { createAttention, minuteMs } from "#events";
import type { Scene } from "./scene.ts";
import { remainingProblems } from "./settle.ts";
import type { Story } from "./story.ts";

const checkMs = 10 * minuteMs;
/** Longer than the hour that the invariants allow Lightsout to react. */
const unchangedMs = 70 * minuteMs;

/**
 * Advances the time until `endMs`, or until the site is at rest. It is at rest if no happening is pending, and either two checks in a row
 * have found it healthy and idle, or nothing has happened for longer than the invariants wait.
 *
 * @param pass advances the time, and returns false if the history has ended
 */
export async function passUntilRest(scene: Scene, story: Story, pass: (ms: number) => Promise<boolean>, endMs: number): Promise<boolean> {
  const { clock, store } = scene;
  const isIdle = async () => (await remainingProblems(scene)).length === 0 && (await createAttention(store, clock).all()).length === 0;
  for (let idleChecks = 0; idleChecks < 2 && clock.mono() < endMs; ) {
    if (!(await pass(Math.min(checkMs, endMs - clock.mono())))) return false;
    if (!scene.isPending() && clock.mono() - story.lastToldAt() >= unchangedMs) break;
    idleChecks = !scene.isPending() && (await isIdle()) ? idleChecks + 1 : 0;
  }
  return true;
}
