// biome-ignore-all format: one name to a line would fill pages
// The ports as the public API declares them. A member that was added to a released port is optional here, so that ports that were written
// by hand for an earlier release still compile. Private code uses the ports themselves, where these members are required.

import type { ClusterChecks } from "#adapters/checks/port.ts";
import type { Cluster, Kubeconfig } from "#adapters/cluster/port.ts";
import type { MachineConfigs } from "#adapters/machineconfig/port.ts";
import type { Os, Talos, TalosMachines } from "#adapters/os/port.ts";
import type { Scheduling } from "#adapters/scheduling/port.ts";
import type { Storage } from "#adapters/storage/port.ts";
import type { ChildRuns } from "../../fleet/child-runs.ts";
import type { Drills } from "../../fleet/drills.ts";
import type { Fences } from "../../fleet/fences.ts";
import type { History } from "../../fleet/history.ts";
import type { MachineRestrictions } from "../../fleet/restrictions.ts";
import type { Shed } from "../../fleet/shed.ts";
import type { Capacity } from "../../ports/capacity.ts";
import type { Evictions } from "../../ports/evictions.ts";
import type { ManualFences } from "../../ports/manual-fences.ts";

type Optional<Port, Added extends keyof Port> = Omit<Port, Added> & Partial<Pick<Port, Added>>;

interface PublicCluster extends Optional<Omit<Cluster, "checks">, "isFencedByCeph" | "removeTerminatingPods" | "services" | "failedDaemonPods"
    | "checkAccess" | "previewDrain" | "podsWithOwners" | "missingForOwners" | "evict" | "replicaStates" | "claimedVolumes"
    | "podsAndReplicas" | "desiredReplicas" | "pets" | "workloadSizes" | "podsByMachine"> {
  /** Absent if this cluster cannot run the `checks:` of a pool. They fail then. */
  readonly checks?: Optional<ClusterChecks, "hasClaims" | "tryJob">;
}

export type PublicTalos = Optional<Talos, "bootMarker" | "uptimeMs" | "origin" | "services" | "staticPods" | "reachesApi" | "clusterEndpoint" | "containerLog"
    | "bootErrors" | "unappliedSettings" | "lastUpgrade" | "unfinishedInstall" | "localDisks" | "links" | "rdmaPorts" | "volumes" | "macs"
    | "previousKernelLog" | "restartService" | "storedConfiguration" | "dryRun">;

interface PublicTalosMachines extends Omit<TalosMachines, "of"> {
  of(machine: string, at?: string): PublicTalos;
}

interface PublicRestrictions extends Optional<Omit<MachineRestrictions, "fences">, "endCorrectableQuarantine" | "endQuarantineOf"
    | "quarantineForCheck" | "recordCheck" | "removals" | "flashes" | "trials" | "recentBmcRestart" | "parkedRunOn" | "isObserved"
    | "outForRepair"> {
  readonly fences?: Optional<Fences, "noteFenced" | "distrusts" | "noteDisplaced" | "wasBlocklisted">;
}

/** The ports that have gained members since their first release. */
export interface ExtendedPorts {
  readonly cluster: PublicCluster;
  readonly scheduling: Optional<Scheduling, "tellPod" | "missingForRemoval" | "setSurplus">;
  readonly evictions?: Optional<Evictions, "obstacleForCrashed" | "whyPodsStay"> | undefined;
  readonly capacity: Optional<Capacity, "changeMoves">;
  readonly manualFences?: Optional<ManualFences, "offer" | "noteRequest" | "secondWriters" | "isQuarantined" | "markUsed"> | undefined;
  readonly os: Optional<Os, "hasAddress">;
  readonly talos: PublicTalosMachines;
  readonly configs: Optional<MachineConfigs, "versions" | "digests" | "duplicates" | "virtualAddresses" | "undeclared"
    | "replacedSettings" | "baseChangedAt" | "compare" | "effects" | "sealsToTpm" | "needsOfState" | "redact" | "fingerprint"
    | "kubernetesPatch">;
  readonly storage: Optional<Storage, "lostWithNode" | "removalEffects" | "devices" | "wipeWarning">;
  readonly kubeconfig: Optional<Kubeconfig, "isMissing">;
  readonly childRuns: Optional<ChildRuns, "endsWithTimeout" | "openRun" | "openParent" | "journalOf" | "obstacle">;
  readonly shed: Optional<Shed, "whyNoColdStart">;
  readonly drills: Optional<Drills, "failForceOff">;
  readonly restrictions: PublicRestrictions;
  readonly history: Optional<History, "evidence" | "unfinishedUpgrades" | "lastBuild" | "lastVersion" | "repeatOffenders"
    | "lastHost" | "lastConfigChange" | "coldBootMs" | "eventAgo" | "lastApiOutage" | "silence" | "noteFirmware" | "outOfReach"
    | "apiOutageDuringLoss" | "isInBlackout" | "life" | "noteLife" | "noteTalosRuns" | "moment" | "mono" | "unverifiedChange"
    | "foundTalosSilent" | "lastDrain">;
}
