// Built-in code uncordons in two ways: with `removeOwnCordon`, or after verifying the machine in `uncordon-verified.ts`. An inherited cordon
// may keep pods off a machine that an earlier change has broken, so `npm run lint` rejects any other way.
import { type Step, uncordonStep } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { untilCephUnblocks } from "./ceph-blocklist.ts";
import { outageAttempts } from "./steps.ts";

export type Uncordoning = Pick<PublicPorts, "inventory" | "cluster" | "restrictions">;

/** Removes the cordon that this run has set or inherited. It first waits for Ceph's blocklist. */
export async function uncordonUnchecked(machine: string, step: Step, ports: Uncordoning): Promise<void> {
  await untilCephUnblocks(machine, step, ports);
  await step.run(uncordonStep, (signal) => ports.cluster.uncordon(machine, step.self, signal), {
    clears: "cordon",
    attempts: outageAttempts,
  });
}

/** Removes the cordon only if this run has set it. Use it when the run leaves the machine as it was. */
export async function removeOwnCordon(machine: string, step: Step, ports: Uncordoning): Promise<void> {
  // If an operator had removed the inherited cordon, this run has set a new cordon.
  const isOwn = !step.self.marks.includes("cordon") || (await step.read("see whose cordon it is", () => !step.left("cordon")?.run));
  if (isOwn) await uncordonUnchecked(machine, step, ports);
}

/** Like `removeOwnCordon`, for a journal that was restored from a backup. The journal may lack the cordon, but the Node names its run. */
export async function removeOwnUnrecordedCordon(machine: string, step: Step, { cluster }: Uncordoning): Promise<void> {
  const owner = { run: step.self.run, inherited: [] };
  await step.run(uncordonStep, (signal) => cluster.uncordon(machine, owner, signal), { attempts: outageAttempts });
}
