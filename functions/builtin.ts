// `npm run generate` writes this file from shared/rules/descriptions.ts.
// biome-ignore-all assist/source/organizeImports: the imports have the order of the list
import type { FunctionSpec } from "#events";
import nodeLost from "./recovery/node-lost.ts";
import lateReturn from "./recovery/late-return.ts";
import untaint from "./recovery/untaint.ts";
import evictEarly from "./recovery/evict-early.ts";
import endEviction from "./recovery/end-eviction.ts";
import recover from "./recovery/recover.ts";
import recoverEach from "./recovery/recover-each.ts";
import quorumLost from "./control-plane/quorum-lost.ts";
import controlPlaneLost from "./control-plane/control-plane-lost.ts";
import hypervisorLost from "./recovery/hypervisor-lost.ts";
import repair from "./repair/repair.ts";
import repairNow from "./repair/repair-now.ts";
import gpuRepair from "./gpus/gpu-repair.ts";
import gpuRepairNow from "./gpus/gpu-repair-now.ts";
import gpuRelease from "./gpus/gpu-release.ts";
import rebootRequest from "./gpus/reboot-request.ts";
import powerOn from "./power/power-on.ts";
import powerOff from "./power/power-off.ts";
import powerCycle from "./power/power-cycle.ts";
import machineReboot from "./power/machine-reboot.ts";
import drill from "./power/drill.ts";
import drillEach from "./power/drill-each.ts";
import check from "./repair/check.ts";
import restartBmc from "./power/restart-bmc.ts";
import revive from "./recovery/revive.ts";
import coldStart from "./ups/cold-start.ts";
import batteryOff from "./ups/battery-off.ts";
import batteryBack from "./ups/battery-back.ts";
import scaleUp from "./scaling/scale-up.ts";
import wake from "./scaling/wake.ts";
import sleep from "./scaling/sleep.ts";
import makeRoom from "./scaling/make-room.ts";
import rebuild from "./install/rebuild.ts";
import remove from "./install/remove.ts";
import install from "./install/install.ts";
import bootstrap from "./install/bootstrap.ts";
import etcdBootstrap from "./install/etcd-bootstrap.ts";
import etcdSnapshot from "./control-plane/etcd-snapshot.ts";
import etcdRestore from "./install/etcd-restore.ts";
import upgrade from "./upgrade/upgrade.ts";
import rollout from "./upgrade/rollout.ts";
import configRollout from "./upgrade/config-rollout.ts";
import firmwareRollout from "./firmware/firmware-rollout.ts";
import firmwareUpdate from "./firmware/firmware-update.ts";
import configApply from "./upgrade/config-apply.ts";
import kubernetesUpgrade from "./upgrade/kubernetes-upgrade.ts";
import componentUpgrade from "./upgrade/component-upgrade.ts";
import driftCheck from "./drift/drift-check.ts";
import driftRepair from "./drift/drift-repair.ts";
import csrApprover from "./control-plane/csr-approver.ts";
import gpuFault from "./gpus/gpu-fault.ts";
import gpuDismiss from "./gpus/gpu-dismiss.ts";
import gpuEvict from "./gpus/gpu-evict.ts";
import baselineAccept from "./repair/baseline-accept.ts";

/** Every built-in runbook. */
export const builtinFunctions: readonly FunctionSpec[] = [
  nodeLost,
  lateReturn,
  untaint,
  evictEarly,
  endEviction,
  recover,
  recoverEach,
  quorumLost,
  controlPlaneLost,
  hypervisorLost,
  repair,
  repairNow,
  gpuRepair,
  gpuRepairNow,
  gpuRelease,
  rebootRequest,
  powerOn,
  powerOff,
  powerCycle,
  machineReboot,
  drill,
  drillEach,
  check,
  restartBmc,
  revive,
  coldStart,
  batteryOff,
  batteryBack,
  scaleUp,
  wake,
  sleep,
  makeRoom,
  rebuild,
  remove,
  install,
  bootstrap,
  etcdBootstrap,
  etcdSnapshot,
  etcdRestore,
  upgrade,
  rollout,
  configRollout,
  firmwareRollout,
  firmwareUpdate,
  configApply,
  kubernetesUpgrade,
  componentUpgrade,
  driftCheck,
  driftRepair,
  csrApprover,
  gpuFault,
  gpuDismiss,
  gpuEvict,
  baselineAccept,
];
