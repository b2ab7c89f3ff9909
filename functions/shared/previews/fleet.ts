// The previews of the runbooks that start child runs for many machines. Their plans name the machines.
import { fieldsOf } from "../rules/journals.ts";
import type { Preview, PreviewStep } from "../rules/preview.ts";
import { act, look } from "./words.ts";

/** After the approval, the child runs show the progress. */
const untilApproved =
  (...steps: readonly PreviewStep[]): Preview =>
  ({ journal }) =>
    journal.some(({ is }) => is === "decided") ? [] : steps;

const eachIsReady = look("Wait until each is Ready");
const eachIsReadyOrStop = look("Wait until each is Ready; stop at the first failure");

export const previewRollout = untilApproved(act("Upgrade each machine, canaries first"), eachIsReadyOrStop);

export const previewConfigRollout = untilApproved(
  act("Give each machine its configuration, canaries first; drain and restart only those that the plan marks"),
  look("Verify that each is healthy before the change becomes permanent; stop at the first failure"),
);

export const previewFirmwareRollout = untilApproved(
  act("Drain each machine, change its firmware and power-cycle it, canaries first"),
  look("Verify its versions and settings, and drill it after a flash; stop at the first failure"),
);

export const previewKubernetesUpgrade = untilApproved(
  act("Change the version of each component, one machine at a time"),
  look("Wait until each is running before the next"),
);

export const previewRecoverEach = untilApproved(act("Recover each machine, one at a time"));

export const previewQuorumLost = untilApproved(
  act("Power-cycle each control plane, one at a time, until etcd has quorum"),
  look("Verify each when the Kubernetes API responds"),
);

export const previewDrillEach: Preview = (run) => {
  const forcesOff = run.journal.some((entry) => entry.is === "asked" && fieldsOf(entry.plan).forceOff);
  return untilApproved(
    act("Drain and power-cycle each machine as a drill, one at a time"),
    ...(forcesOff ? [act("Force off the machines that the plan marks, and power them on again")] : []),
    eachIsReadyOrStop,
  )(run);
};

export const previewColdStart = untilApproved(act("Power on each machine, in the order of the plan"), eachIsReady);

export const previewBootstrap = untilApproved(
  act("Install Talos on the control planes"),
  act("Start etcd on the first"),
  act("Install the CNI, if needed"),
  act("Install Talos on the workers"),
  eachIsReady,
);

export const previewEtcdRestore = untilApproved(
  act("Start etcd from the snapshot"),
  look("Wait for the Kubernetes API"),
  act("Reboot each control plane that has stopped trying to join etcd, if needed"),
);
