import type { NodeView } from "#adapters/cluster/port.ts";
import { answerOrReason, DeviceError, milliseconds } from "#events";
import type { PublicPorts } from "../define/define.ts";
import { isStale, type Verdict } from "../rules/recovery/evidence.ts";
import { hindranceOfActivity, withoutAddress } from "../rules/recovery/preconditions.ts";

/** The ports that are used to find out whether a machine is lost. */
export type ProbePorts = Pick<PublicPorts, "inventory" | "power" | "cluster" | "os"> & Partial<Pick<PublicPorts, "history">>;

/**
 * `lost`: nothing answers. `returned`: the Node is Ready. `alive`: something still answers. `silent`: nothing answers, not even the BMC, so
 * the machine cannot be fenced.
 */
export type LossEvidence = {
  readonly is: "lost" | "returned" | "alive" | "silent";
  readonly why: string;
  /** The machine is lost, but actively refuses connections, so its operating system may still react to the power button. */
  readonly isReachable?: true;
  /** The machine is lost, and this evidence ends its grace period early. */
  readonly early?: Verdict;
};

const verdictTexts: Readonly<Record<Verdict, string>> = {
  off: "its BMC reports Off",
  hung: "its boot signal shows no restart",
  restarting: "it is restarting, and cutRestarting allows interrupting that",
};

/**
 * Whether a machine is really lost. NotReady does not mean dead: the Node must be Unknown, and the kubelet, the Talos API and the BMC's own
 * signs of life must be silent. Any real answer, a running firmware update or a boot in progress means that it is not lost. Throws if this
 * cannot be determined.
 *
 * @param seenToGo whether Lightsout saw the machine disappear: then it still counts as lost if somebody deletes its Node
 */
export async function confirmLost(machine: string, ports: ProbePorts, signal?: AbortSignal, seenToGo = false): Promise<LossEvidence> {
  const node = await ports.cluster.node(machine, signal);
  const isOutdated = node?.ready !== "unknown" && isStale(node, await ports.history?.silence?.(machine));
  const reported = isOutdated ? undefined : findingOfNode(node, seenToGo);
  if (reported) return reported;
  const signs = await ports.os.signsOfLife(machine, signal);
  if (signs.length === 0) throw nobodyToAsk(machine);
  const answering = signs.find((sign) => sign.answered);
  if (answering) {
    const withoutNode = node ? "" : `. Its Node was deleted. A restart creates a new one: lightsout power cycle ${machine}`;
    return { is: "alive", why: `${answering.service} answers: ${answering.seen}${withoutNode}` };
  }
  const gone = isOutdated ? "its lease is late" : node ? "Node Unknown" : "its Node was deleted";
  const activity = await answerOrReason(() => ports.power.of(machine).activity(signal));
  // A machine without a BMC or outlets will never report its power state, so it counts as `lost` instead of `silent`.
  const { bmc, mains } = ports.inventory.machine(machine);
  if (typeof activity === "string" && !bmc && !mains)
    return { is: "lost", why: `${gone}; kubelet and Talos not responding, and it has no BMC` };
  if (typeof activity === "string") return { is: "silent", why: activity };
  const early = activity.stagedUpdate === undefined ? ports.history?.evidence?.suspects.get(machine)?.verdict() : undefined;
  const hindrance = hindranceOfActivity(activity, early === "restarting");
  if (hindrance) return { is: "alive", why: hindrance.why };
  if (signs.some(({ refused }) => refused))
    return {
      is: "lost",
      why: `${gone}; it refuses connections, but neither kubelet nor Talos is running (${activity.raw})`,
      isReachable: true,
    };
  if (early) return { is: "lost", why: `${gone}; kubelet and Talos not responding, and ${verdictTexts[early]} (${activity.raw})`, early };
  return { is: "lost", why: `${gone}; kubelet and Talos not responding, no firmware activity (${activity.raw})` };
}

/** What a machine's Node alone shows; `undefined` if the machine may be lost. */
export function findingOfNode(node: NodeView | undefined, seenToGo: boolean): LossEvidence | undefined {
  if (node?.ready === "true") return { is: "returned", why: `Node ${node.name} is Ready` };
  if (node?.ready === "false")
    return {
      is: "alive",
      why: `Node ${node.name} reports NotReady (${node.readyReason ?? "no reason"}), so it is unhealthy but still responding`,
    };
  if (node?.ready === "missing") return { is: "alive", why: "its Node has not reported yet whether it is ready" };
  return node || seenToGo ? undefined : { is: "alive", why: "it has no Node, and Lightsout did not see it disappear" };
}

/** The error for a machine without a known address: it cannot be probed, so its silence proves nothing. */
export const nobodyToAsk = (machine: string): DeviceError =>
  new DeviceError("LO_TALOS_UNREACHABLE", { target: machine, operation: "look for signs of life", effect: "none" }, withoutAddress.why, {
    hint: "Set its address in lightsout.yaml",
  });

/** How long a boot may take before it counts as overdue: `max(5 m, 1.5 × its boot time)`. */
export const bootTimeout = (machine: string, ports: Pick<PublicPorts, "inventory">): `${number}s` =>
  `${Math.ceil(Math.max(300_000, 1.5 * milliseconds(ports.inventory.machine(machine).bootTime)) / 1000)}s`;
