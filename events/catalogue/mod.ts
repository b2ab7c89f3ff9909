export { approvalDecided, approvalRequested } from "./approval.ts";
export { baselineAccepted } from "./baseline.ts";
export {
  bootstrapRequested,
  coldStartRequested,
  controlPlaneLost,
  etcdBootstrapRequested,
  etcdRestoreRequested,
  etcdSnapshotRequested,
  etcdSnapshotTaken,
  quorumLost,
} from "./cluster.ts";
export {
  gpuFault,
  gpuFaultsDismissed,
  gpuPodsCrashed,
  gpuReleaseRequested,
  gpuRepairDue,
  gpuRepairRequested,
  rebootLabelled,
} from "./gpu.ts";
export {
  bootRefused,
  driftCheckRequested,
  driftFound,
  driftGone,
  installRequested,
  machineBooted,
  maintenanceEntered,
  rebuildRequested,
  removalRequested,
  servingRequested,
} from "./machine.ts";
export {
  clusterSeen,
  evictedNodeReturned,
  fencedNodeBooted,
  nodeLost,
  nodeLostBefore,
  nodeReady,
  nodeRetired,
  nodeReturnedLate,
  nodeSick,
  nodeSilent,
  recoveriesRequested,
  recoveryRequested,
} from "./node.ts";
export {
  acceptanceWithdrawn,
  attestationEnded,
  auditNoted,
  freezeReleased,
  freezeRequested,
  functionPaused,
  functionResumed,
  holdReleased,
  holdRequested,
  inventoryAccepted,
  offAttested,
  peakCorrected,
  problemAccepted,
  replacementAccepted,
  runCancelRequested,
  runResumeRequested,
  trustChanged,
} from "./operator.ts";
export {
  batteryBackRequested,
  batteryOffRequested,
  bmcAlerted,
  bmcRestartRequested,
  drillPassed,
  drillRequested,
  drillsRequested,
  hypervisorLost,
  machineFoundOff,
  machineIdentified,
  machineRebootRequested,
  powerChanged,
  powerCycle,
  powerOffRequested,
  powerOnRequested,
  reviveRequested,
} from "./power.ts";
export { repairDue, repairRequested } from "./repair.ts";
export { alertEnded, machineQuarantined, runFinished, runParked, runReleased, runSuperseded } from "./run.ts";
export { podBlocked, scaleUpRequested, sleepRequested, wakeRequested } from "./scale.ts";
export {
  checkRequested,
  componentUpgradeRequested,
  configApplyRequested,
  configRolloutRequested,
  firmwareRolloutRequested,
  firmwareUpdateRequested,
  kubernetesUpgradeRequested,
  rolloutRequested,
  upgradeRequested,
  upgradeRolledBack,
} from "./upgrade.ts";
