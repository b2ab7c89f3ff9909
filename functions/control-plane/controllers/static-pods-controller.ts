import type { Machine } from "#adapters/inventory/port.ts";
import { LightsoutError, type Problem, type RuntimeContext, type SiteController } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { controlPlanesOf } from "../../shared/probes/etcd-picture.ts";
import { lastEtcdReading } from "../../shared/records/control-plane.ts";
import { explainFailure, readServerComponents } from "../probes/components.ts";
import { readControlPlanes } from "./machines.ts";
import { type PodsReading, staticPodProblems } from "./static-pods-problems.ts";

const atOnce = 8;

/** Reports an API server, controller manager or scheduler that does not run. `undefined` if the inventory has no control plane. */
export function staticPodsController(runtime: RuntimeContext, ports: Ports): SiteController | undefined {
  const names = controlPlanesOf(ports);
  if (names.length === 0) return undefined;
  const readings = new Map<string, PodsReading>();
  return {
    name: "static-pods",
    task: "watch the static pods of the control plane",
    runsOn: "leader",
    source: "static-pods",
    everyMs: 60_000,
    lead: () => () => readings.clear(),
    reconcile: ({ each, signal }) =>
      each(names, atOnce, async (name) => {
        readings.set(name, await readPods(ports.inventory.machine(name), readings.get(name), ports, signal));
      }),
    async problems(): Promise<Problem[] | undefined> {
      const seen = ports.cluster.seen();
      if (!seen || readings.size < names.length) return undefined;
      if (readings.values().every(({ failed, unread }) => failed === undefined && unread === undefined)) return [];
      const planes = await readControlPlanes(runtime, ports);
      return staticPodProblems({ readings, planes, etcd: await lastEtcdReading(runtime), isApiUp: seen.reachable });
    },
  };
}

/** A pod that crashes after a while is ready between its crashes, so it has recovered only after this many good readings in a row. */
const readingsToRecover = 3;

async function readPods(machine: Machine, last: PodsReading | undefined, ports: Ports, signal: AbortSignal): Promise<PodsReading> {
  try {
    const unready = (await readServerComponents(machine, ports, signal)).filter(({ ready }) => !ready);
    // The controller manager and the scheduler depend on the API server, so if the API server has failed, only its failure is reported.
    const apiServer = unready.find(({ component }) => component === "kube-apiserver");
    const explained = (apiServer ? [apiServer] : unready).map(async (pod) => ({
      ...pod,
      ...(await explainFailure(machine, pod, ports, signal)),
    }));
    if (unready.length > 0) return { failed: await Promise.all(explained) };
    const goodReadings = (last?.goodReadings ?? 0) + 1;
    return last?.failed && goodReadings < readingsToRecover ? { failed: last.failed, goodReadings } : {};
  } catch (error) {
    if (!(error instanceof LightsoutError)) throw error;
    return { ...last, unread: error.message };
  }
}
