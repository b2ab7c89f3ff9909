import { type ActOutcome, RefusedError, type Step } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { wakesOnly } from "../../../shared/rules/ways.ts";
import { detachedOrAgreed } from "../../../shared/steps/detached.ts";
import { takeOutOfService } from "../../../shared/steps/drain.ts";
import { actWhenDrained } from "../../../shared/steps/drained.ts";
import { canLeaveEtcd, forfeitLeadership, leaveEtcd } from "../../../shared/steps/etcd.ts";
import { fence } from "../../../shared/steps/fence.ts";
import { mustBeOffAndUnreported, offUnlessUnproven } from "../../../shared/steps/off.ts";
import { approveUnder, type Premise } from "../../../shared/steps/premise.ts";
import { orBackInService } from "../../../shared/steps/service.ts";
import type { Taken } from "../../../shared/steps/snapshot.ts";
import { type Condition, prefixed } from "../../../shared/steps/steps.ts";
import { shutdownTime, switchOff } from "../../../shared/steps/switch-off.ts";
import { requireWayToSwitchOff } from "../../../shared/steps/wake-only.ts";
import { leaveWithFreshSnapshot, wipeBySelf } from "../decommission.ts";
import { attestCommand, type RemovalFacts } from "./facts.ts";

/** Drains a running machine, lets it leave etcd, and shuts it down or wipes it. Returns the check that it is still off. */
export async function shutDownRunning(
  facts: RemovalFacts,
  snapshot: Taken | undefined,
  premise: Premise,
  step: Step,
  ports: Ports,
): Promise<Condition> {
  const { disks, machine, member, state } = facts;
  await requireWayToSwitchOff(machine, false, step, ports);
  await takeOutOfService(machine, step, ports, state !== "serving", { premise });
  await detachedOrAgreed(machine, step, ports, { premise });

  const leaves = member && (await step.read("check that it can leave etcd", (signal) => canLeaveEtcd(machine, ports, signal)));
  if (leaves) {
    await forfeitLeadership(machine, prefixed(step, "before leaving: "), ports);
    const leave = leaveEtcd(machine, member, ports);
    await orBackInService(machine, step, ports, () => leaveWithFreshSnapshot(snapshot, "leave etcd", leave, step, ports, { premise }));
  }

  const stop = (): Promise<ActOutcome> =>
    disks
      ? actWhenDrained("wipe its system disk", wipeBySelf(machine, ports), step, ports, { premise })
      : switchOff(machine, false, step, ports, { premise });
  // A control plane that has left etcd must not look healthy, so it stays cordoned if `stop` is refused. The prefix keeps step names
  // unique, because `stop` may uncordon too.
  const { result } = await (leaves ? stop() : orBackInService(machine, prefixed(step, "not removed: "), ports, stop));
  const declared = ports.inventory.machine(machine);
  // Some BMCs report Off seconds before the power is gone.
  await step.sleep("wait until its power is gone", wakesOnly(declared) ? shutdownTime : declared.offFor);
  // A machine that merely seems off is accepted only if this run has drained it and shut it down.
  const isClean = state === "serving" && result === "done";
  return (signal) => (isClean ? offUnlessUnproven : mustBeOffAndUnreported)(machine, ports, signal);
}

/** Fences a dead machine, and waits for an attestation if the fence proves nothing. Returns the check that it is still off. */
export async function fenceDead({ machine }: RemovalFacts, premise: Premise, step: Step, ports: Ports): Promise<Condition> {
  const { isProven } = await fence(machine, step, ports, async () => undefined, undefined, { premise });
  if (isProven) return (signal) => mustBeOffAndUnreported(machine, ports, signal);

  const isAttested = (): Promise<boolean> => ports.restrictions.removals.isAttested(machine);
  const unproven = `${machine} is not confirmed off, so its Node was not deleted`;
  const hint = `Unplug it, then run: ${attestCommand(machine)}`;
  // An approval does not replace the attestation.
  for (let times = 1; !(await step.read(`check for an attestation (${times})`, isAttested)); times += 1) {
    const question = { ask: `${unproven}. ${hint}`, plan: { machine }, needless: isAttested, doneWhenOvertaken: true };
    await approveUnder(premise, step, `attest that it is off (${times})`, { ...question, within: "24h" });
    if (step.self.isPlan) break;
  }
  return async (signal) => {
    if (!(await isAttested())) throw new RefusedError(unproven, { hint });
    await mustBeOffAndUnreported(machine, ports, signal);
  };
}
