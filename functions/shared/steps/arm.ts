import { type Arm, type BootProfile, isArmOf } from "#adapters/netboot/port.ts";
import { type Duration, explain, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { outageAttempts } from "./steps.ts";

/** How long a network boot permission (an arm) is valid: longer than a machine may take to download all its boot files. */
const within: Duration = "3h";

/** Allows the machine to boot `profile` from the network once. Calling this again while that permission is open changes nothing. */
export async function arm(machine: string, profile: BootProfile, step: Pick<Step, "self">, ports: Ports): Promise<void> {
  await ports.netboot.arms.arm(machine, { run: step.self.run, restarts: step.self.restarts, profile, within });
}

/**
 * Records the pending cleanup `arm`, then calls `work`, which allows the machine to boot from the network. If `work` fails in any way, the
 * permission is revoked.
 *
 * @param purpose is added to the names of the steps, if the machine is not armed for its installation
 */
export async function whileArmed<Result>(
  machine: string,
  purpose: string,
  step: Step,
  ports: Ports,
  work: () => Promise<Result>,
): Promise<Result> {
  try {
    await step.run(`arm${purpose}`, () => undefined, {
      leaves: { kind: "arm", machine, undo: `lightsout disarm ${machine}` },
    });
    return await work();
  } catch (error) {
    await step.run(`disarm${purpose}`, () => disarm(machine, explain(error), step, ports), { clears: "arm", attempts: outageAttempts });
    throw error;
  }
}

async function disarm(machine: string, why: string, step: Step, ports: Ports): Promise<void> {
  await ports.netboot.arms.disarm(machine, { run: step.self.run, why });
}

/** Revokes a network boot permission that an earlier run has left behind. */
export async function disarmEarlier(machine: string, step: Step, ports: Ports): Promise<void> {
  if (!step.self.marks.includes("arm")) return;
  const take = async () => {
    const found = await ports.netboot.arms.of(machine);
    if (found && step.self.inherited.includes(found.run))
      await ports.netboot.arms.disarm(machine, { run: found.run, why: "its run has ended" });
  };
  await step.run("take the arm of an earlier run back", take, { clears: "arm", attempts: outageAttempts });
}

/** Marks the network boot permission as used, because the machine has booted with it. */
export async function endArm(machine: string, purpose: string, step: Step, ports: Ports): Promise<void> {
  const end = async () => {
    await ports.netboot.arms.consume(machine, step.self.run, `it has booted${purpose}`);
  };
  await step.run(`end its arm${purpose}`, end, { clears: "arm", attempts: outageAttempts });
}

/** The current network boot permission of this run, or `undefined` if it was revoked. */
export async function armOf(machine: string, step: Step, ports: Ports): Promise<Arm | undefined> {
  const found = await ports.netboot.arms.of(machine);
  return isArmOf(found, step.self) && found?.state !== "disarmed" ? found : undefined;
}
