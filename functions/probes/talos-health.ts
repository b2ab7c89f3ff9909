import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { TalosService } from "#adapters/os/port.ts";
import { onDeviceFailure, withTimeout } from "#events";
import type { PublicTalos } from "../compat/public-ports.ts";
import { hasCrashed, hideArgumentValues, isStarted, memberFault, type TalosHealth } from "../rules/talos-health.ts";

/** Talos does not answer for an etcd that is down, and the probe of a waiting run has five seconds in all. */
const etcdTimeoutMs = 3000;

/** Other services may end or be skipped. */
const mustRun = ["containerd", "cri", "kubelet", "etcd"];
const upStates = ["Running", "Finished", "Skipped"];

const isUnwell = (service: TalosService): boolean =>
  hasCrashed(service) || service.healthy === false || (service.state !== "Running" && mustRun.includes(service.name));

/** A cluster may have Nodes with another operating system. */
export const runsOtherOs = (node: NodeView | undefined): boolean => Boolean(node?.osImage && !node.osImage.startsWith("Talos"));

/** Reads the stage, the services, the errors of an unfinished boot, and a control plane's etcd member. Throws if the stage is unreadable. */
export async function readTalosHealth(talos: PublicTalos, role: Machine["role"], signal: AbortSignal | undefined): Promise<TalosHealth> {
  const status = await talos.status(signal);
  const isBooting = status.stage === "booting";
  const expectsEtcd = role === "control-plane" && isStarted({ status });
  const [listed, bootErrors, etcdFault] = await Promise.all([
    talos.services?.(signal).catch(onDeviceFailure(null)),
    isBooting ? talos.bootErrors?.(signal).catch(onDeviceFailure(null)) : undefined,
    expectsEtcd ? talos.etcd.status(withTimeout(signal, etcdTimeoutMs)).then(memberFault, () => "etcd does not answer") : undefined,
  ]);
  const all = (listed ?? []).map(withoutArgumentValues);
  const pending = all.filter((service) => isBooting && !isUnwell(service) && !upStates.includes(service.state));
  return {
    status,
    services: all.filter(isUnwell),
    ...(pending.length > 0 && { pending }),
    ...(bootErrors?.length && { bootErrors }),
    ...(etcdFault !== undefined && { etcdFault }),
    ...((listed === null || bootErrors === null) && { isPartial: true }),
  };
}

const withoutArgumentValues = (service: TalosService): TalosService =>
  service.message === undefined ? service : { ...service, message: hideArgumentValues(service.message) };
