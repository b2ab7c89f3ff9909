import type { Scheduling } from "../../../scheduling/port.ts";
import type { NodeAccess } from "../nodes.ts";
import { missingForRemoval } from "../permissions.ts";
import { reportOnPod } from "../report.ts";
import { selects } from "./selectors.ts";
import type { LoadWatch, WatchOptions } from "./watch.ts";

/**
 * Scheduling over the Kubernetes API. Its parts are loaded at their first use, because most sites never need them.
 *
 * @param stops collects the stop function of each running watch, so that closing the cluster ends them
 */
export function createScheduling(access: NodeAccess, options: WatchOptions, stops: Set<() => Promise<void>>): Scheduling {
  const listeners = new Set<{ onChange(): void }>();
  let watch: LoadWatch | undefined;
  const tell = () => {
    for (const { onChange } of listeners) {
      try {
        onChange();
      } catch (error) {
        options.onProblem(error);
      }
    }
  };
  return {
    async watch(onChange) {
      const { watchLoad } = await import("./watch.ts");
      const listener = { onChange };
      listeners.add(listener);
      watch ??= watchLoad(access.client, options, tell);
      const stop = async () => {
        stops.delete(stop);
        listeners.delete(listener);
        if (listeners.size > 0) return;
        const stopped = watch?.stop();
        watch = undefined;
        await stopped;
      };
      stops.add(stop);
      return stop;
    },
    seen: () => watch?.seen(),
    pod: async (name, signal) => (await import("./read-once.ts")).readPod(access.client, name, signal),
    list: async (signal) => (await import("./read-once.ts")).listLoad(access.client, signal),
    selects,
    tellPod: (...given) => reportOnPod(access, options.clock, ...given),
    setProviderId: async (...given) => (await import("./autoscaler.ts")).setProviderId(access, ...given),
    undoAutoscaler: async (...given) => (await import("./autoscaler.ts")).undoAutoscaler(access, ...given),
    setSurplus: async (...given) => (await import("./surplus.ts")).setSurplus(access, ...given),
    saveNode: async (...given) => (await import("./saved-node.ts")).saveNode(access, ...given),
    missingForRemoval: (machine, signal) => missingForRemoval(access.client, access.nodeOf(machine), signal),
    deleteNode: async (...given) => (await import("./saved-node.ts")).deleteNode(access, ...given),
    restoreNode: async (...given) => (await import("./saved-node.ts")).restoreNode(access, ...given),
  };
}
