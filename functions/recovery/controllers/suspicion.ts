import { hasEnded, hasEvictionCordon, isShuttingDown, type NodeView, takesNewPods } from "#adapters/cluster/port.ts";
import { milliseconds, powerRecord, type RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { readFirmware } from "../../shared/fleet/boots.ts";
import type { Lease } from "../../shared/fleet/leases.ts";
import type { FailoverEvidence } from "../../shared/fleet/loss-evidence.ts";
import { type Calibration, canMove, hungAfterMs, lateMs, maxGapMs, validCalibration } from "../../shared/rules/recovery/evidence.ts";
import type { Suspicion } from "../../shared/rules/recovery/sightings.ts";

/** How long after its last lease a calibrated machine may be forced off. A configured `patience` is the minimum. */
export async function cutAfterMs(machine: string, calibration: Calibration, { inventory }: Pick<Ports, "inventory">): Promise<number> {
  const isLearned = await inventory.learnPatience?.(machine);
  return Math.max(hungAfterMs(calibration), isLearned ? 0 : milliseconds(inventory.patience(machine)));
}

/** Determines which evidence may shorten the grace period of a machine whose lease is late; `undefined` if probing it would be useless. */
export async function suspicionOf(
  { machine, node, renewedAt, wasSeenRenewed }: Lease,
  nodes: readonly NodeView[],
  { evidence, ports, runtime }: { readonly evidence: FailoverEvidence; readonly ports: Ports; readonly runtime: RuntimeContext },
): Promise<Suspicion | undefined> {
  const { bmc, cutRestarting, offFor } = ports.inventory.machine(machine);
  if (!bmc || bmc.can?.includes("prove-off") === false || node.ready === "unknown") return undefined;
  if ((await runtime.ledger.of(machine)).want === "off") return undefined;
  const record = await evidence.of(machine);
  const { baseline } = record;
  const isDisproved = record.isDisproved || (await powerRecord.get(runtime.store, machine))?.disproved !== undefined;
  const calibration = validCalibration(record, { ...(await readFirmware(runtime.store, machine)), memory: node.memory });
  // A lease that is renewed rarely does not show when the silence began.
  const isDated = wasSeenRenewed && lateMs(node) <= maxGapMs;
  const boot = calibration && isDated && baseline?.bootId === node.bootID ? { kind: calibration.signal, baseline } : undefined;
  // If the silence is expected or the BMC is distrusted, the grace period is not shortened. The silence is still measured, because it may
  // be a kexec.
  if (isDisproved || isShuttingDown(node) || (node.unschedulable && !hasEvictionCordon(node, runtime.site)))
    return boot && { renewedAt, boot };

  const pods = (await ports.cluster.pods(machine)).filter((pod) => !pod.daemonSet && !pod.mirror && !pod.ofMachine && !hasEnded(pod));
  const others = nodes.filter((other) => takesNewPods(other) && !evidence.late.has(other.machine ?? "") && !isOnlyControlPlane(other));
  const hasGpus = (other: NodeView): boolean => other.gpus.allocatable > 0 || (ports.inventory.byNode(other.name)?.gpus ?? 0) > 0;
  // A pool that scales wakes a machine for pending pods.
  const scales = ports.policy.scale.has(ports.inventory.machine(machine).pool);
  const elsewhere = { hasNodes: scales || others.length > 0, hasGpus: scales || others.some(hasGpus) };
  const helps = pods.some((pod) => canMove(pod, elsewhere));
  const cutAt = calibration && helps ? renewedAt + (await cutAfterMs(machine, calibration, ports)) : undefined;
  return { renewedAt, boot, cutAt, cutRestarting, offForMs: helps || pods.length === 0 ? milliseconds(offFor) : undefined };
}

const isOnlyControlPlane = ({ taints }: NodeView): boolean =>
  taints.some((taint) => taint.startsWith("node-role.kubernetes.io/control-plane"));
