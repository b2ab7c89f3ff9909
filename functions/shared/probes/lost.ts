import type { NodeView } from "#adapters/cluster/port.ts";
import type { SignOfLife } from "#adapters/os/port.ts";
import { answerOrReason, DeviceError, milliseconds } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { isStale } from "../rules/recovery/evidence.ts";
import { findingOf, findingOfNode, type LossEvidence } from "../rules/recovery/loss.ts";
import { withoutAddress } from "../rules/recovery/preconditions.ts";

/** The ports that are used to find out whether a machine is lost. */
export type ProbePorts = Pick<PublicPorts, "inventory" | "power" | "cluster" | "os"> & Partial<Pick<PublicPorts, "history">>;

/**
 * Whether a machine is really lost. NotReady does not mean dead: the Node must be Unknown, and the kubelet, the Talos API and the BMC's own
 * signs of life must be silent. Any real answer, a running firmware update or a boot in progress means that it is not lost. Throws if this
 * cannot be determined.
 *
 * @param seenToGo whether Lightsout saw the machine disappear: then it still counts as lost if somebody deletes its Node
 */
export async function confirmLost(machine: string, ports: ProbePorts, signal?: AbortSignal, seenToGo = false): Promise<LossEvidence> {
  const { isOutdated, missed, node } = await readMissedNode(machine, ports, signal);
  const reported = isOutdated ? undefined : findingOfNode(node, seenToGo);
  if (reported) return reported;
  // A site's function runs in another process than the watcher, so this takes a reading of its own.
  const signs = await ports.os.signsOfLife(machine, signal);
  if (signs.length === 0) throw nobodyToAsk(machine);
  const activity = signs.some(({ answered }) => answered)
    ? undefined
    : await answerOrReason(() => ports.power.of(machine).activity(signal));
  const mayBeEarly = typeof activity === "object" && activity.stagedUpdate === undefined;
  const early = mayBeEarly ? ports.history?.evidence?.suspects.get(machine)?.verdict() : undefined;
  const found = findingOf(signs, activity, { missed, hasPowerControl: hasPowerControl(machine, ports) }, early);
  return withAdviceForNode(found, machine, node, signs);
}

/** Reads a machine's Node. It `isOutdated` if it still shows a report from before the machine was proven off. */
export async function readMissedNode(
  machine: string,
  ports: ProbePorts,
  signal?: AbortSignal,
): Promise<{ readonly node: NodeView | undefined; readonly isOutdated: boolean; readonly missed: string }> {
  const node = await ports.cluster.node(machine, signal);
  const isOutdated = node?.ready !== "unknown" && isStale(node, await ports.history?.silence?.(machine));
  return { node, isOutdated, missed: isOutdated ? "its lease is late" : node ? "Node Unknown" : "its Node was deleted" };
}

/** Whether the machine has a BMC or outlets. */
export function hasPowerControl(machine: string, { inventory }: Pick<ProbePorts, "inventory">): boolean {
  const { bmc, mains } = inventory.machine(machine);
  return (bmc ?? mains) !== undefined;
}

/** Adds what to do about a machine that answers although its Node was deleted. */
export function withAdviceForNode(
  found: LossEvidence,
  machine: string,
  node: NodeView | undefined,
  signs?: readonly SignOfLife[],
): LossEvidence {
  if (node || !signs?.some(({ answered }) => answered)) return found;
  return { ...found, why: `${found.why}. Its Node was deleted. A restart creates a new one: lightsout power cycle ${machine}` };
}

/** The error for a machine without a known address: it cannot be probed, so its silence proves nothing. */
export const nobodyToAsk = (machine: string): DeviceError =>
  new DeviceError("LO_TALOS_UNREACHABLE", { target: machine, operation: "look for signs of life", effect: "none" }, withoutAddress.why, {
    hint: "Set its address in lightsout.yaml",
  });

/** How long a boot may take before it counts as overdue: `max(5 m, 1.5 × its boot time)`. */
export const bootTimeout = (machine: string, ports: Pick<PublicPorts, "inventory">): `${number}s` =>
  `${Math.ceil(Math.max(300_000, 1.5 * milliseconds(ports.inventory.machine(machine).bootTime)) / 1000)}s`;
