import { createStorms, hourMs, minuteMs } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { type Site, useBudget } from "./invariants.ts";
import type { Scene } from "./scene.ts";

export const failedTogether = "a mass failure has machines that failed together, and that Lightsout is not starting";

/** How long Lightsout may still count a failure that has ended. */
const lagMs = 5 * minuteMs;
/** More silent machines than this are a mass failure, whenever they failed. */
const most = 10;

/** Whether the machine is booting because a run other than a recovery has powered it on. */
function isBeingStarted({ host, name }: FakeMachine, { observed }: Site): boolean {
  const last = observed.sent.findLast(({ machine }) => machine === name);
  if (!last || !["power-on", "mains-on"].includes(last.verb) || [...useBudget, "recover"].includes(last.function)) return false;
  return observed.now() - last.at < host.bootMs + minuteMs;
}

/** Every time that may count as the time of the machine's failure. There is none if the machine has not failed. */
function failureTimes(box: FakeMachine, site: Site): readonly number[] {
  const { observed } = site;
  const now = observed.now();
  const faultAt = observed.lastFaultAt.get(box.name) ?? Number.NEGATIVE_INFINITY;
  if (now - faultAt > lagMs) {
    const hasReturnedLately = box.uptimeMs() < box.host.bootMs + minuteMs;
    if (isBeingStarted(box, site) || (box.reports() && !hasReturnedLately)) return [];
  }
  const runEnds = [...observed.runs.values()].flatMap(({ acts, ended = now, machine }) =>
    machine === box.name && acts.size > 0 ? ended : [],
  );
  return [faultAt, box.lastReport(), now - box.uptimeMs(), ...runEnds.slice(-1)].filter((at) => at > 0);
}

/** Returns a check for each minute, which compares each new mass failure with the world. */
export function createMassFailureJudge(scene: Scene): (canSee: boolean) => Promise<string | undefined> {
  const { observed, store, world } = scene;
  const storms = createStorms(store);
  let known: readonly string[] = [];
  let blindAt = Number.NEGATIVE_INFINITY;
  return async (canSee) => {
    const before = known;
    known = (await storms.all()).flatMap(({ calm, group }) => (calm === undefined ? group : []));
    if (!canSee) blindAt = observed.now();
    const group = known.find((one) => !before.includes(one));
    // An instance that was frozen or without the API may have judged by old Nodes.
    if (group === undefined || observed.now() - blindAt < 2 * minuteMs) return undefined;
    const failed = world
      .machines()
      .map((box) => ({ name: box.name, times: failureTimes(box, scene) }))
      .filter(({ times }) => times.length > 0);
    const areTogether = (one: readonly number[], other: readonly number[]) => one.some((a) => other.some((b) => Math.abs(a - b) < hourMs));
    if (failed.length > most || failed.some((one) => failed.some((other) => one !== other && areTogether(one.times, other.times))))
      return undefined;
    const names = failed.map(({ name }) => name).join(", ");
    const truth = failed.length > 1 ? `${names} failed more than an hour apart` : `${names ? `only ${names}` : "no machine"} has failed`;
    const starting = world.machines().flatMap((box) => (isBeingStarted(box, scene) ? box.name : []));
    return `a mass failure of ${group} is declared, but ${truth}${starting.length > 0 ? `, and Lightsout is starting ${starting.join(", ")}` : ""}`;
  };
}
