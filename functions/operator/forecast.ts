import type { NodeView } from "#adapters/cluster/port.ts";
import type { Forecast, Why } from "#adapters/operator/port.ts";
import { ignoreDeviceFailure, timeoutOn, withinOr } from "#events";
import { maxListedMachines, readAround, readFates } from "../recovery/controllers/eviction/fates.ts";
import { readPodsWithLocalData } from "../recovery/probes/local-data.ts";
import { isWorkload } from "../recovery/rules/fates.ts";
import { forecastRows } from "../recovery/rules/forecast.ts";
import type { FleetSources } from "./fleet-view.ts";

/** A slow API must not hold up `why`. */
const withinMs = 3000;
/** Placing pods visits every Node, which in a larger fleet takes longer than the rest of `why`. */
const maxPlacedMachines = 1000;

type Known = { readonly [Key in "eviction" | "failover" | "readiness"]: Why[Key] | undefined };

/** What would happen to the workloads of a machine if it failed now; `undefined` if it has none, or its Node does not report. */
export async function forecastOf(
  machine: string,
  node: NodeView | undefined,
  { eviction, failover, readiness }: Known,
  { ports, runtime }: FleetSources,
): Promise<Forecast | undefined> {
  if (!node || node.ready === "unknown") return undefined;
  const { clock } = runtime;
  const { length } = ports.inventory.machines();
  const signal = timeoutOn(clock, withinMs);
  const isSmall = length <= maxListedMachines;
  const reading = isSmall ? readPodsWithLocalData(machine, ports.cluster, signal) : ports.cluster.podsWithOwners(machine, signal);
  const pods = await withinOr(clock, withinMs, reading.catch(ignoreDeviceFailure), undefined);
  if (!pods) return { workloads: [], notes: ["its pods could not be read"] };
  if (!pods.some(isWorkload)) return undefined;

  const sources = { ports, runtime, stopFile: () => undefined };
  const around = length <= maxPlacedMachines ? await withinOr(clock, withinMs, readAround(machine, sources), undefined) : undefined;
  const evictsEarly = eviction !== undefined && eviction.obstacle === undefined;
  const workloads = forecastRows(pods, await readFates(machine, { pods, around, evictsEarly, canFence: failover !== undefined }, sources));
  const needsFence = workloads.some(({ fate }) => fate === "moves-after-fence");
  const notes = [
    needsFence && readiness && readiness.state !== "recover" && `the fence may not start by itself: ${readiness.reason}`,
    !around &&
      (isSmall ? "the room on other machines could not be read" : "room and local volumes are not checked in a fleet of this size"),
  ];
  return { workloads, notes: notes.filter((note) => typeof note === "string") };
}
