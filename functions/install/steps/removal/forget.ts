import type { Obligation, Step } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { findMember, removeDeadMember } from "../../../shared/steps/etcd.ts";
import { actUnder, type Premise } from "../../../shared/steps/premise.ts";
import type { Taken } from "../../../shared/steps/snapshot.ts";
import { asRefusal, type Condition, clusterWriteTimes, outageAttempts, prefixed } from "../../../shared/steps/steps.ts";
import { leaveWithFreshSnapshot } from "../decommission.ts";
import { isRunning, type RemovalFacts } from "./facts.ts";

/** Removes the etcd member of a machine that is off. It may have been unable to leave, or have rejoined after a reboot. */
export async function removeLeftoverMember(
  facts: RemovalFacts,
  snapshot: Taken | undefined,
  premise: Premise,
  step: Step,
  ports: Ports,
): Promise<void> {
  const { machine } = facts;
  if (ports.inventory.machine(machine).role !== "control-plane" || (step.self.isPlan && isRunning(facts))) return;
  const member = await step.read("find its etcd member", (signal) => findMember(machine, ports, signal), { attempts: outageAttempts });
  if (!member) return;
  const remove = removeDeadMember(machine, member, ports);
  await leaveWithFreshSnapshot(snapshot, "remove its member", remove, prefixed(step, "etcd: "), ports, { premise });
}

/** Deleting a Node releases its pods and volumes by force, so `requireOff` is called immediately before the request. */
export async function deleteNode(
  { machine }: RemovalFacts,
  requireOff: Condition,
  premise: Premise,
  step: Step,
  ports: Ports,
): Promise<void> {
  await actUnder(premise, step, "delete its Node", {
    machine,
    verb: "delete-node",
    async observe(signal) {
      const node = await ports.cluster.node(machine, signal);
      return node ? { is: "not-done", seen: `Node ${node.name} exists` } : { is: "done", seen: "no Node" };
    },
    async perform(permit) {
      const node = await ports.scheduling.saveNode(machine, permit.signal);
      await requireOff(permit.signal);
      await permit.gate();
      if (!node) return "no Node";
      await ports.scheduling.deleteNode(machine, node, permit.signal).catch((error: unknown) => {
        throw asRefusal(error);
      });
      return "deleted";
    },
    ...clusterWriteTimes,
    patient: true,
    undo: `lightsout power on ${machine}`,
  });
}

/** Pending cleanups that end with the Node. */
const endedMarks: readonly Obligation["kind"][] = ["cordon", "out-of-service-taint", "no-gpu-pods", "half-installed"];

/** Records the removal, and returns what the user has left to do. */
export async function recordRemoval(facts: RemovalFacts, reason: string | undefined, step: Step, ports: Ports): Promise<string> {
  const { disks, machine, member, storage } = facts;
  const marks = step.self.isPlan ? [] : await step.read("list pending cleanups", () => endedMarks.filter((kind) => step.left(kind)));
  for (const clears of marks) await step.run(`drop the cleanup ${clears}`, () => undefined, { clears });
  await step.run("record the removal", () => ports.restrictions.removals.record(machine, reason), { attempts: outageAttempts });
  const sentences = [
    "It is off, and its Node is deleted",
    disks
      ? "Its system disk was wiped"
      : "This run did not wipe it. If its system is still installed, it will try to rejoin when powered on",
    `Delete ${machine} from lightsout.yaml or its inventory file, then reload Lightsout`,
    member && "Remove its address from talosconfig endpoints, load balancers and DNS",
    ...new Set(storage.map(({ cleanup }) => cleanup)),
  ];
  return sentences.filter(Boolean).join(". ");
}
