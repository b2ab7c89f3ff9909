import { type Cluster, hasEvictionCordon, type OwnedPod, type PodView } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { Clock } from "#events";
import { fatesOf, reasonsOf } from "../recovery/rules/fates.ts";
import type { MachineRestrictions } from "../shared/fleet/restrictions.ts";
import type { Evictions } from "../shared/ports/evictions.ts";
import { phaseAfterShutdown, replaceIfFailed } from "./failed-pods.ts";
import type { FakeApi, FakePod } from "./faults.ts";
import type { FakeMachine } from "./machine.ts";

type FakeOwners = Pick<Cluster, "evict" | "failedDaemonPods" | "missingForOwners" | "podsWithOwners"> & { updateEvicted(): void };

const uidOf = ({ name, namespace = "default" }: FakePod): string => `uid-${namespace}-${name}`;

const holdsVolume = (pod: FakePod): boolean => Boolean(pod.hasClaims || pod.volumes?.length || pod.irreplaceable === "local-volume");

function controllerOf({ controller, owner = "" }: FakePod, api: FakeApi): OwnedPod["controller"] {
  if (!/^(Deployment|ReplicaSet)\//.test(owner)) return "other";
  return api.hidesOwners ? "unreadable" : (controller ?? "replicas");
}

/** 40 s until the Node is Unknown, and the default toleration. */
const toleratedMs = 340_000;

/** Kubernetes' own eviction from an unreachable Node, which ignores disruption budgets. Returns whether the toleration has ended. */
export function evictUnreachable(machine: FakeMachine, now: number): boolean {
  if (now - machine.lastReport() <= toleratedMs) return false;
  const stays = (pod: FakePod) => pod.evicted || pod.daemonSet || pod.mirror || pod.staysFor === "toleration";
  machine.pods = machine.pods.map((pod) => (stays(pod) ? pod : { ...pod, evicted: true }));
  return true;
}

/** The owners and evictions of the fake cluster. A ReplicaSet replaces a pod as soon as it is marked for deletion. */
export function createFakeOwners(
  { api, clock, machines }: { readonly api: FakeApi; readonly clock: Clock; readonly machines: readonly FakeMachine[] },
  of: (machine: string, operation: string) => FakeMachine,
  viewOf: (pod: FakePod) => PodView,
): FakeOwners {
  const withEvicted = new Set<FakeMachine>();
  return {
    podsWithOwners: async (name) =>
      of(name, "read pods").pods.map((pod) => ({
        ...viewOf(pod),
        uid: uidOf(pod),
        hasStorage: Boolean(pod.hostPath) || holdsVolume(pod),
        ...(pod.hostPath && !holdsVolume(pod) && { holdsNoVolume: true }),
        ...(pod.owner?.startsWith("Job/") && !api.hidesOwners && { job: pod.job ?? { waitsForEnd: false, retries: true } }),
        controller: controllerOf(pod, api),
        ...(pod.staysFor && { staysFor: pod.staysFor }),
        ...(pod.risk === "pinned" && { hasOneNode: true }),
      })),
    missingForOwners: async () => (api.hidesOwners ? ["get replicasets.apps", "get deployments.apps"] : []),
    failedDaemonPods: async (name) =>
      of(name, "read pods")
        .pods.filter((pod) => phaseAfterShutdown(pod, clock.mono()) === "Failed")
        .map((pod) => ({ name: pod.name, namespace: pod.namespace ?? "default", uid: uidOf(pod) })),
    async evict(name, { uid }) {
      const machine = of(name, "evict a pod");
      const pod = machine.pods.find((one) => uidOf(one) === uid && !one.evicted);
      // No disruption budget protects a Failed pod.
      if (pod && replaceIfFailed(pod, clock.mono())) return undefined;
      if (pod?.blockedBy !== undefined) return `PodDisruptionBudget ${pod.blockedBy}`;
      // Mark a copy as evicted. The fake scheduler tracks pods by object identity, so it binds the original again as the replacement.
      machine.pods = machine.pods.map((one) => (one === pod ? { ...one, evicted: true } : one));
      withEvicted.add(machine);
      return undefined;
    },
    updateEvicted() {
      if (api.evictsUnreachable && api.reachable) {
        for (const machine of machines) if (evictUnreachable(machine, clock.mono())) withEvicted.add(machine);
      }
      for (const machine of withEvicted) {
        if (!machine.reports()) continue;
        machine.pods = machine.pods.filter(({ evicted }) => !evicted);
        withEvicted.delete(machine);
      }
    },
  };
}

/** Judges each pod by itself, without the room on other machines. */
export const whyPodsStay: Evictions["whyPodsStay"] = async (_machine, pods) =>
  reasonsOf(fatesOf({ nodes: [], evictsEarly: true, canFence: true }, pods));

/** The port `evictions` without a store: only the configuration and the fake restrictions forbid an eviction. */
export function createFakeEvictions(
  cluster: Cluster,
  inventory: Inventory,
  restrictions: Pick<MachineRestrictions, "whyLeftAlone">,
): Evictions {
  const leases = new Map<string, string>();
  const whyRestricted = async (machine: string): Promise<string | undefined> => {
    const { trust } = inventory.machine(machine);
    return trust === "auto" ? await restrictions.whyLeftAlone(machine) : `its trust is ${trust}`;
  };
  return {
    obstacle: async (machine) =>
      inventory.machine(machine).evictAfter === undefined ? "it has no evictAfter" : await whyRestricted(machine),
    obstacleForCrashed: whyRestricted,
    whyPodsStay,
    note: async (machine, lease) => void leases.set(machine, lease),
    async whyCordonStays(machine, node) {
      if (!node || !hasEvictionCordon(node, inventory.site)) return "it has no cordon of an early eviction";
      const isBack = node.ready === "true" && node.leaseRenewed !== leases.get(machine);
      return isBack ? await restrictions.whyLeftAlone(machine) : "it has not returned";
    },
    missingPermissions: () => cluster.missingForOwners(),
  };
}
