import type { RemovalEffect } from "#adapters/storage/port.ts";
import { answerOrReason, applyManifest, listed, RefusedError } from "#events";
import { spareCapacity } from "../../../scaling/rules/placement.ts";
import type { Ports } from "../../../shared/define/define.ts";
import { controlPlanesOf, etcdOf, pictureOf } from "../../../shared/probes/etcd-picture.ts";
import { judgeQuorum } from "../../../shared/rules/etcd.ts";
import { hasBmcThatCuts } from "../../../shared/rules/ladder.ts";
import { cannotBeCut } from "../../../shared/rules/ways.ts";
import { findMember, type OwnMember } from "../../../shared/steps/etcd.ts";
import { mustBeOff } from "../../../shared/steps/off.ts";
import { requireSnapshotDestination } from "../../../shared/steps/snapshot.ts";
import { requireTalosRole } from "../../../shared/steps/talos-role.ts";
import { type DiskPlan, identityOf, planDisks } from "../disks.ts";
import { reports } from "../wipe-question.ts";

export interface RemovalRequest {
  readonly machine: string;
  readonly wipe?: boolean | undefined;
}

/** The facts that a removal shows in its approval request. */
export type RemovalFacts = {
  readonly machine: string;
  readonly identity: string;
  readonly node: string;
  /** `serving`: its kubelet reports. `answering`: only its Talos does. `dead`: neither does, and it is not known to be off. */
  readonly state: "serving" | "answering" | "dead" | "off";
  /** Without DaemonSet and mirror pods. */
  readonly pods: readonly string[];
  /** The pods with a local volume or a hostPath. */
  readonly localData: readonly string[];
  /** Why its pods do not fit on the other Nodes. */
  readonly noRoom: string | null;
  readonly storage: readonly RemovalEffect[];
  readonly member: OwnMember;
  readonly votersLeft: number | null;
  /** Set if its system disk is wiped. */
  readonly disks: DiskPlan | null;
};

/** Whether the machine can shut down by itself. */
export const isRunning = ({ state }: Pick<RemovalFacts, "state">): boolean => state === "serving" || state === "answering";

export const attestCommand = (machine: string): string => `lightsout attest ${machine} off --reason "unplugged"`;

/** Refuses a removal that Kubernetes or Talos would forbid only after the drain. */
export async function requireAccess({ machine, wipe }: RemovalRequest, ports: Ports, signal: AbortSignal): Promise<void> {
  if (ports.cluster.absent) {
    throw new RefusedError(`No cluster is configured, so ${machine} has no Node to remove`, {
      hint: `Run \`lightsout power off ${machine}\`, then delete the machine from the inventory`,
    });
  }
  if (wipe || ports.inventory.machine(machine).role === "control-plane") {
    const task = wipe ? `Wiping ${machine}` : `Removing the etcd member of ${machine}`;
    if (ports.talos.absent) throw new RefusedError(`${task} needs Talos`, { hint: "Set talos.talosconfig in lightsout.yaml" });
    requireTalosRole("os:admin", task, ports);
  }
  const missing = await ports.scheduling.missingForRemoval(machine, signal);
  if (missing.length === 0) return;
  const commands = new Set(missing.map(({ manifest }) => applyManifest(manifest)));
  throw new RefusedError(`Lightsout lacks RBAC permissions to remove ${machine}: ${listed(missing.map(({ permission }) => permission))}`, {
    hint: `Grant them: ${[...commands].join("; ")}`,
  });
}

/** Reads what the removal would do now. Refuses if it is unsafe, or could not finish. */
export async function readRemoval({ machine, wipe }: RemovalRequest, ports: Ports, signal: AbortSignal): Promise<RemovalFacts> {
  const declared = ports.inventory.machine(machine);
  const state = await readState(machine, ports, signal);
  const pods = (await ports.cluster.pods(machine, signal)).filter((pod) => !pod.daemonSet && !pod.mirror);
  const namesOf = (some: typeof pods): string[] => some.map(({ name, namespace }) => `${namespace}/${name}`);
  const room = state === "serving" ? spareCapacity(await ports.cluster.load(signal), declared.node) : undefined;
  return {
    machine,
    identity: identityOf(declared),
    node: declared.node,
    state,
    pods: namesOf(pods),
    localData: namesOf(pods.filter((pod) => pod.irreplaceable === "local-volume" || pod.hostPath)),
    noRoom: room && !room.fits ? room.why : null,
    // Check etcd before storage, so that no operator purges OSDs for a removal that is then refused because of etcd.
    ...(await readEtcd(machine, ports, signal)),
    storage: await readStorage({ machine, node: declared.node, state }, ports, signal),
    disks: wipe ? await readDisks(machine, ports, signal) : null,
  };
}

/** Returns `serving` if the machine's kubelet reports, `answering` if only Talos responds, or else `undefined`. */
export async function readActivity(machine: string, ports: Ports, signal: AbortSignal): Promise<"serving" | "answering" | undefined> {
  if (reports(await ports.cluster.node(machine, signal))) return "serving";
  const presence = await answerOrReason(async () => ports.talos.of(machine).presence(signal));
  if (typeof presence === "string") return undefined;
  if (presence.is !== "foreign") return presence.is === "ours" ? "answering" : undefined;
  throw new RefusedError(`The machine at the address of ${machine} is not in this cluster (${presence.seen})`, {
    hint: "Check its address and the talosconfig",
  });
}

async function readState(machine: string, ports: Ports, signal: AbortSignal): Promise<RemovalFacts["state"]> {
  const [power, activity] = await Promise.all([
    answerOrReason(async () => ports.power.of(machine).state(signal)),
    readActivity(machine, ports, signal),
  ]);
  const attest = `unplug it, and repeat the removal after: ${attestCommand(machine)}`;
  if (typeof power === "string") {
    throw new RefusedError(`The power state of ${machine} cannot be read: ${power}`, {
      hint: `Fix its BMC. Or ${activity ? "drain it, shut it down, " : ""}${attest}`,
    });
  }
  if (power.state === "off") {
    // The Node's status may merely be stale. `mustBeOff` refuses the removal if the machine really responds.
    if (activity) await mustBeOff(machine, ports, signal);
    return "off";
  }
  if (activity || !cannotBeCut(ports.inventory.machine(machine))) return activity ?? "dead";
  throw new RefusedError(`${machine} does not respond, and Lightsout cannot force it off`, { hint: `Find the machine, ${attest}` });
}

/** Refuses while a running machine has data that may exist nowhere else: that data can still be moved. */
export async function readStorage(
  facts: Pick<RemovalFacts, "machine" | "node" | "state">,
  { storage }: Ports,
  signal: AbortSignal,
): Promise<readonly RemovalEffect[]> {
  const effects = await storage.removalEffects(facts.node, signal);
  const risks = effects.filter(({ atRisk }) => atRisk.length > 0);
  if (risks.length === 0 || !isRunning(facts)) return effects;
  throw new RefusedError(`Removing ${facts.machine} could lose data. ${risks.map(({ what }) => what).join(". ")}`, {
    hint: risks.flatMap(({ fix }) => fix ?? []).join(". "),
  });
}

/**
 * Refuses a removal that endangers etcd. The quorum guard checks each action again, but refusing here avoids a useless approval request.
 */
async function readEtcd(machine: string, ports: Ports, signal: AbortSignal): Promise<Pick<RemovalFacts, "member" | "votersLeft">> {
  const others = controlPlanesOf(ports).filter((name) => name !== machine);
  if (others.length === 0 && ports.inventory.machine(machine).role === "control-plane")
    throw new RefusedError(`${machine} is the only control plane: removing it would destroy the cluster`, { hint: "Add two others first" });
  const member = await findMember(machine, ports, signal);
  if (!member) return { member, votersLeft: null };
  const picture = await pictureOf(others, etcdOf(ports), signal);
  const { safe, why } = judgeQuorum(picture, member.name);
  if (!safe) throw new RefusedError(`etcd could lose quorum: ${why}`, { hint: "Repair or add another control plane first" });
  await requireSnapshotDestination({ change: `${machine} is removed`, retry: "repeat the removal", mayBeDown: true }, ports);
  return { member, votersLeft: picture.members?.filter(({ id, learner }) => !learner && id !== member.id).length ?? 0 };
}

export async function readDisks(machine: string, ports: Ports, signal: AbortSignal): Promise<DiskPlan> {
  const refused = (why: string): RefusedError =>
    new RefusedError(`${machine} cannot be wiped: ${why}`, { hint: "Remove it without --wipe, and erase its disks by hand" });
  if (!hasBmcThatCuts(ports.inventory.machine(machine))) throw refused("it has no BMC that shows when the wipe has ended");
  const { is, seen } = await ports.talos.of(machine).presence(signal);
  if (is !== "ours") throw refused(`its Talos does not answer as a member of this cluster (${seen})`);
  const disks = await planDisks(machine, ports, signal);
  if (disks.unread !== undefined) throw refused(`its disks cannot be read (${disks.unread})`);
  return disks;
}
