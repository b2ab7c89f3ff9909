import { controlPlaneLost, type FunctionSpec, memoize, nodeLost, quorumLost } from "#events";
import { canAskEtcd, controlPlanesOf, etcdOf, pictureOf } from "../shared/probes/etcd-picture.ts";
import { workerWitnessRecord } from "../shared/records/control-plane.ts";
import { restoresQuorum } from "../shared/rules/acts.ts";
import { isRestart } from "../shared/rules/budget.ts";
import { hasMajority } from "../shared/rules/etcd.ts";
import { maintenanceMarks } from "../shared/rules/maintenance.ts";
import type { FleetView } from "./fleet-view.ts";

/** What would recover a machine if it hung now. */
export interface RecoveryPath {
  /** The controller that detects the failure. */
  readonly controller: "recovery" | "quorum-loss";
  /** The type of the event whose run forces the machine off. */
  readonly event: string;
  /** The functions that must run. The last of them forces the machine off. Empty if a required function is missing. */
  readonly functions: readonly FunctionSpec[];
  /** Set if etcd would lose its quorum with the machine. `hasMember`: another member would be left to confirm that. */
  readonly withoutQuorum?: { readonly hasMember: boolean };
}

/** The usual recovery: by the built-in `node-lost`, its replacement, or else another function that restarts unresponsive machines. */
export function pathWithQuorum(specs: readonly FunctionSpec[]): RecoveryPath {
  const able = specs.filter(({ acts, on }) => on.type === nodeLost.type && acts.some(isRestart));
  const spec = able.find(({ own }) => own !== "added") ?? able[0];
  return { controller: "recovery", event: nodeLost.type, functions: spec ? [spec] : [] };
}

function pathWithoutQuorum(specs: readonly FunctionSpec[], hasMember: boolean): RecoveryPath {
  const parent = specs.find(({ on, own }) => on === quorumLost && own !== "added");
  const child = specs.find((spec) => restoresQuorum({ function: spec }));
  const functions = parent && child ? [parent, child] : [];
  return { controller: "quorum-loss", event: controlPlaneLost.type, functions, withoutQuorum: { hasMember } };
}

/**
 * Whether etcd would lose its quorum without the machine. Queries the same control planes as the guard `quorum`, so the view has already
 * cached their answers.
 */
async function readQuorumLoss(machine: string, { ports }: FleetView): Promise<RecoveryPath["withoutQuorum"]> {
  const others = controlPlanesOf(ports).filter((name) => name !== machine);
  const etcd = canAskEtcd(ports) ? await pictureOf(others.length === 0 ? [machine] : others, etcdOf(ports)) : undefined;
  const answering = others.length === 0 ? [] : (etcd?.statuses.filter(({ learner }) => !learner) ?? []);
  const nodes = (await ports.cluster.nodes()).filter(({ controlPlane }) => controlPlane);
  const ready = nodes.filter((node) => node.ready === "true" && node.machine !== machine);
  // If an etcd member cannot be queried, for example because it is not in the inventory, count it as healthy if its Node is Ready.
  const left = etcd?.members ? answering.length + ready.filter((node) => node.machine === undefined).length : ready.length;
  const voters = etcd?.members?.filter(({ learner }) => !learner).length ?? Math.max(nodes.length, others.length + 1);
  return hasMajority(left, voters) ? undefined : { hasMember: answering.length > 0 };
}

const pathsByView = new WeakMap<FleetView, (machine: string) => Promise<RecoveryPath>>();

/** Returns a function that gives each machine's path. The objections and the prediction of one view get the same answer. */
export function recoveryPathsIn(look: FleetView): (machine: string) => Promise<RecoveryPath> {
  const known = pathsByView.get(look);
  if (known) return known;
  const { nodes, ports, runtime } = look;
  const usual = Promise.resolve(pathWithQuorum(runtime.specs));
  const ofControlPlane = memoize(async (machine) => {
    const loss = await readQuorumLoss(machine, look);
    return loss ? pathWithoutQuorum(runtime.specs, loss.hasMember) : usual;
  });
  const pathOf = (machine: string): Promise<RecoveryPath> =>
    nodes?.has(machine) && ports.inventory.machine(machine).role === "control-plane" ? ofControlPlane(machine) : usual;
  pathsByView.set(look, pathOf);
  return pathOf;
}

/** Why the guard `quorum-loss` would ask for approval. That guard judges only an unresponsive machine, so it cannot be run in advance. */
export async function doubtWithoutQuorum(
  machine: string,
  { withoutQuorum }: RecoveryPath,
  { nodes, ports, runtime }: FleetView,
): Promise<{ readonly code: "maintenance" | "quorum-loss"; readonly reason: string } | undefined> {
  if (!withoutQuorum) return undefined;
  const asks = "etcd would lose its quorum if it hung, and Lightsout would ask before it power-cycles it";
  const node = nodes?.get(machine);
  const [mark] = node ? maintenanceMarks(node, runtime.site) : [];
  if (mark) return { code: "maintenance", reason: `${asks}, because ${mark.text}` };
  if (ports.policy.quorumLoss !== "power-cycle")
    return { code: "quorum-loss", reason: `${asks}. To skip the approval, set guards.quorumLoss: power-cycle` };
  if (withoutQuorum.hasMember || (await workerWitnessRecord.inPicture(runtime.picture))) return undefined;
  const needs = "A worker needs KubePrism for that, and a cluster endpoint that is a control plane or its virtual IP, not a load balancer";
  return { code: "quorum-loss", reason: `${asks}, because no other etcd member and no worker could confirm the outage. ${needs}` };
}
