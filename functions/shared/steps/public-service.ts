// The public forms of the fragments that may uncordon. Built-in runbooks must pass `restrictions`, and so wait for Ceph's blocklist.
// A site's function need not list that port, and then does not wait.
import { type Step, withBackstop } from "#events";
import { wantsOldResult } from "../define/compat/old-result.ts";
import type { PublicPorts } from "../define/define.ts";
import { takeOutOfService as drainMachine } from "./drain.ts";
import { type CordonOptions, cordon as cordonNode } from "./service.ts";
import { uncordonUnchecked } from "./uncordon.ts";

type Serving = Pick<PublicPorts, "inventory" | "cluster">;
type Restricted = Pick<PublicPorts, "restrictions">;

const asRestricted = <Given>(ports: Given): Given & Restricted => ports as Given & Restricted;

/**
 * Cordons and drains a machine in service, after checking that its BMC responds. Asks for approval if pods cannot be moved. With
 * `hard` nothing is drained. `power` is the state that it found, `undone` what was skipped because the cluster does not answer, and `left`
 * the pods that an operator agreed to leave. For compatibility, converting the result to a string gives `power`.
 * @example
 * const { power } = await takeOutOfService(machine, step, ports, false);
 */
export async function takeOutOfService(
  machine: string,
  step: Step,
  ports: Serving & Pick<PublicPorts, "power">,
  hard: boolean,
): ReturnType<typeof drainMachine> {
  const found = await drainMachine(machine, withBackstop(step), asRestricted(ports), hard);
  return wantsOldResult(step) ? (found.power as never) : Object.defineProperty(found, "toString", { value: () => found.power });
}

/**
 * Keeps new pods off a machine. This is an action because it is the first change to a machine, so the guards must
 * be checked before it. An operator's existing cordon is not changed. If the cluster rejects the cordon, the run is refused, because
 * drained pods could return. With `unlessAway`, the run continues instead, and does not wait for an unreachable cluster.
 */
export function cordon(machine: string, step: Step, ports: Serving, options?: CordonOptions): Promise<void> {
  return cordonNode(machine, withBackstop(step), asRestricted(ports), options);
}

/**
 * Uncordons the Node, if Lightsout cordoned it.
 * @example
 * await uncordon(machine, step, ports);
 */
export function uncordon(machine: string, step: Step, ports: Serving): Promise<void> {
  return uncordonUnchecked(machine, withBackstop(step), asRestricted(ports));
}
