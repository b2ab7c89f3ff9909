// Compares the times that `lightsout why` predicts for a hang with the times at which the machine's pods really leave it.
import type { Why } from "#adapters/operator/port.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { takesPods } from "./pool.ts";
import type { Scene } from "./scene.ts";
import { timeOfRequests } from "./slow-bmcs.ts";
import { mayStopEviction } from "./true-obstacles.ts";

export const failoverIsOnTime = "in a settled site, the pods of a hung machine are freed at about the time that `why` predicts";
export const evictionIsOnTime = "in a settled site, a stateless pod is evicted from a hung machine at about the time that `why` predicts";

/** A prediction may be off by this share, in addition to the pause between two polls of the simulated watch. */
const tolerance = 0.25;
/** No prediction knows which calls a BMC will miss. Each costs its timeout, a pause, and the repetition of a whole reading. */
const missedCall = { ms: 25_000, requests: 10 };
/** A reload makes a recovery repeat the readings before its next action. */
const requestsPerReload = 20;

const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`;

/** Puts a stateful, a stateless and a pinned pod on a worker, if another worker takes pods. Returns whether it did. */
export function runMovablePods(box: FakeMachine, { world }: Scene): boolean {
  const workers = world.machines().filter((one) => one.facts.pool === "general" && takesPods(one));
  if (!workers.includes(box) || workers.length < 2) return false;
  box.pods.push({ name: "timed-db", owner: "StatefulSet/timed-db" }, { name: "timed-web", owner: "ReplicaSet/timed-web" });
  box.pods.push({ name: "timed-radio", owner: "ReplicaSet/timed-radio", risk: "pinned" });
  return true;
}

/** Starts to time the pods of `runMovablePods`. Call this at the hang, and the returned function once the machine is back. */
export function timeFailover(box: FakeMachine, why: Why | undefined, scene: Scene) {
  const { bmcs, later, observed, world } = scene;
  const hungAt = observed.now();
  const missedBefore = bmcs.missedBy(box.name);
  const reloadsBefore = scene.reloads;
  const isEvictionDue = box.facts.evictAfter !== undefined && !(why?.eviction?.obstacle && mayStopEviction(box, scene));
  const took = { failoverMs: 0, evictionMs: 0, missed: 0 };
  const stays = (name: string): boolean => box.pods.some((pod) => pod.name === name && !pod.evicted);
  let isTiming = true;
  const look = (): void => {
    // Reading the power brings the fake machine up to date.
    box.power();
    if (stays("timed-web")) took.evictionMs = observed.now() - hungAt;
    if (!isTiming || !stays("timed-db")) return;
    took.failoverMs = observed.now() - hungAt;
    took.missed = bmcs.missedBy(box.name) - missedBefore;
    later(1, look);
  };
  look();

  const compare = (realMs: number, predictedMs: number | undefined, delayMs = 0, mayBeEarly = false): string | undefined => {
    const real = `the pod stayed on ${box.name} for ${seconds(realMs)}`;
    if (predictedMs === undefined) return `${real}, and \`why\` predicted no time`;
    const slackMs = tolerance * predictedMs + world.api.watchMs;
    const isOnTime = (mayBeEarly || realMs >= predictedMs - slackMs) && realMs <= predictedMs + slackMs + delayMs;
    return isOnTime ? undefined : `${real}, and \`why\` predicted ${seconds(predictedMs)}`;
  };
  return () => {
    isTiming = false;
    const { evictionMs, failoverMs, missed } = took;
    const requestMs = timeOfRequests(1, box, scene);
    const reloads = (scene.reloads - reloadsBefore) / scene.processes.filter(({ state }) => state === "up").length;
    const delayMs = missed * missedCall.ms + (missed * missedCall.requests + reloads * requestsPerReload) * requestMs;
    const predictedMs = why?.failover?.hungMs;
    // Whether a slow BMC shows its boot stage often enough depends on its other requests, so `why` does not count on that.
    const mayBeEarly = box.bmc.bootSignal?.kind === "stage" && requestMs >= 1000 && why?.failover?.signal === undefined;
    return {
      summary: `freed after ${seconds(failoverMs)}, predicted ${seconds(predictedMs ?? 0)} (${requestMs} ms a request, ${missed} missed)`,
      failover: compare(failoverMs, predictedMs, delayMs, mayBeEarly),
      eviction: isEvictionDue ? compare(evictionMs, why?.eviction?.afterMs) : undefined,
    };
  };
}
