import type { FakeMachine } from "#functions/testing/mod.ts";
import { isMeantToServe } from "./causes.ts";
import type { Site } from "./invariants.ts";
import { hasMark } from "./others-work.ts";
import { statusNow } from "./predictions.ts";
import type { Scene } from "./scene.ts";
import { ago } from "./story.ts";

export const allClearIsTrue = "while status --check passes, no machine is down or marked without a reason that someone chose";

const passedMs = 15 * 60_000;

/** What is wrong with the machine that nobody chose, from ground truth alone. */
function troubleOf(box: FakeMachine, site: Site): string | undefined {
  const { observed } = site;
  const { name, node } = box;
  const isDown = !box.isReady() || !node.exists;
  const isTainted = node.exists && node.taintedAt !== undefined;
  const isCordoned = node.exists && node.unschedulable && node.cordonedBy !== undefined && !observed.cordoned.has(name);
  if (!isDown && !isTainted && !isCordoned) return undefined;
  const isWorkedOn = observed.runs.values().some((run) => run.machine === name && !run.ended && run.isOrdered);
  if (isWorkedOn || observed.holds.has(name)) return undefined;
  // Whoever wants a machine off has not chosen that it runs and loses every pod.
  if (isTainted && !isDown) return "running with the out-of-service taint";
  if (!isMeantToServe(box, site)) return undefined;
  if (!isDown) return "cordoned by Lightsout";
  return hasMark(box) ? undefined : "down";
}

/** Returns a check for each minute. It reads the status only while a machine is in trouble, because that is slow. */
export function createAllClearJudge(scene: Scene): () => Promise<string | undefined> {
  const { observed, world } = scene;
  /** Since when each trouble has lasted, with a status that has passed every time. */
  let unreportedSince: ReadonlyMap<string, number> = new Map();
  let failedAt = Number.NEGATIVE_INFINITY;
  return async () => {
    const now = observed.now();
    if (now - failedAt < passedMs / 3) return undefined;
    const troubles = world.machines().flatMap((box) => {
      const trouble = troubleOf(box, scene);
      return trouble ? `${box.name} is ${trouble}` : [];
    });
    if (troubles.length > 0 && !(await statusNow(scene))?.ok) failedAt = now;
    unreportedSince = new Map(failedAt === now ? [] : troubles.map((trouble) => [trouble, unreportedSince.get(trouble) ?? now]));
    const [trouble, since = now] = unreportedSince.entries().find(([, at]) => now - at >= passedMs) ?? [];
    return trouble && `${trouble}, and status --check has passed for ${ago(now - since)}`;
  };
}
