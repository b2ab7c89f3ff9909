// Compares the forecast of `lightsout why` with the way in which pods really leave a machine that hangs.
import type { Why } from "#adapters/operator/port.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { Scene } from "./scene.ts";

export const forecastIsTrue = "in a settled site, the pods of a hung machine move or wait as `why` has forecast";

/** Follows the pods of `runMovablePods`. Call this at the hang, and the returned function once the machine is back. */
export function followForecast(box: FakeMachine, why: Why | undefined, { later }: Scene): () => string | undefined {
  const pods = box.pods.filter(({ name }) => name.startsWith("timed-"));
  const outcomes = new Map<string, string>();
  let isFollowing = true;
  const look = (): void => {
    for (const { name, risk } of pods.filter((pod) => !outcomes.has(pod.name))) {
      const now = box.pods.find((pod) => pod.name === name);
      if (now?.evicted) outcomes.set(name, "moves-early");
      // The fence also deletes a pinned pod, but its replacement has no other Node.
      if (!now) outcomes.set(name, risk === "pinned" ? "waits" : "moves-after-fence");
    }
    if (isFollowing && outcomes.size < pods.length) later(1, look);
  };
  look();
  return () => {
    isFollowing = false;
    const mismatches = pods.flatMap(({ name, owner }) => {
      const forecast = why?.forecast?.workloads.find(({ workload }) => workload === `default/${owner}`)?.fate;
      const outcome = outcomes.get(name) ?? "waits";
      return forecast === outcome ? [] : `${name} on ${box.name} had the forecast ${forecast}, and the outcome ${outcome}`;
    });
    return mismatches[0];
  };
}
