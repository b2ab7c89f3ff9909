import type { Machine } from "#adapters/inventory/port.ts";
import type { RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { waitsForPerson } from "../../shared/fleet/fleet.ts";
import { nodesSeen } from "../../shared/fleet/nodes-seen.ts";
import { readFacts } from "../../shared/fleet/read-facts.ts";
import { isRecovering, type MachineFacts, shouldServe, statusOf } from "../../shared/fleet/status.ts";
import { controlPlanesOf } from "../../shared/probes/etcd-picture.ts";

/** A control plane, and whether a fault of its etcd member or its static pods needs its own report. */
export interface ControlPlane {
  readonly machine: Machine;
  /**
   * `planned`: the machine is on hold or asleep, a run is working on it, or it was shut down in a power failure. `out-of-service`: it was
   * retired or powered off on request. `reported`: its Node is not Ready or its Talos is unhealthy, which recovery and diagnosis already
   * report. `serving`: no other fault is known.
   */
  readonly state: "planned" | "out-of-service" | "reported" | "serving";
}

/** The control planes, from the fleet picture. */
export async function readControlPlanes(runtime: RuntimeContext, ports: Ports): Promise<ControlPlane[]> {
  const nodes = ports.cluster.index?.()?.byMachine ?? nodesSeen(ports.cluster);
  const factsOf = await readFacts({ runtime, ports }, { nodes });
  return controlPlanesOf(ports).map((name) => {
    const machine = ports.inventory.machine(name);
    return { machine, state: stateOf(factsOf(machine)) };
  });
}

function stateOf(facts: MachineFacts): ControlPlane["state"] {
  const { cluster, entry, health, hold, run } = facts;
  const isWorking = run !== undefined && run.guard === undefined && !waitsForPerson(run) && !isRecovering(facts);
  if (hold || isWorking || entry.shed || entry.asleep) return "planned";
  if (!shouldServe(facts)) return "out-of-service";
  // Without the API there are neither Nodes nor diagnoses.
  if (cluster !== "answers") return "serving";
  const { diagnosis, node } = statusOf(facts);
  return node !== "ready" || (diagnosis && health?.os?.etcdFault !== undefined) ? "reported" : "serving";
}
